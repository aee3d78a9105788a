/** Reads the filters of a rule or backend. One that is unknown may be a protection, so it refuses the rule. */
import type { InferOutput } from 'valibot';
import { at, text } from '../../../machinery/api/fields.ts';
import type { JsonValue } from '../../../machinery/api/object.ts';
import { firstByKey } from '../../../util/lists.ts';
import { utf8Bytes } from '../../../util/utf8-bytes.ts';
import { foldedName } from '../pod-request.ts';
import { escapePath, hasOneReading } from '../target.ts';
import type { Remarks } from './matches.ts';
import * as schemas from './schemas.ts';
import type { Filters, HeaderChanges, PathChange } from './types.ts';

type Filter = InferOutput<typeof schemas.filter>;
type Of<Type> = Extract<Filter, { type: Type }>;

const KNOWN: readonly string[] = schemas.filter.options.map(({ entries }) => entries.type.literal);

/** Those that frame a message or belong to one hop, and those of Cloudflare and of Gunwale. */
const RESERVED =
  /^(?:connection|content-(?:length|encoding)|expect|host|http2-settings|keep-alive|te|trailer|transfer-encoding|upgrade|proxy-connection|(?:sec-websocket|cf|gunwale|x-egress)-.*)$/;

function headerChangesOf(given: Of<'RequestHeaderModifier'>['requestHeaderModifier'], faults: string[]): HeaderChanges {
  const pairs = (entries: typeof given.set): HeaderChanges['set'] =>
    [...firstByKey(entries, ({ name }) => name.toLowerCase())].map(([name, { value }]) => [name, value.trim()]);
  const [set, add, remove] = [pairs(given.set), pairs(given.add), given.remove.map((name) => name.toLowerCase())];
  for (const name of [...[...set, ...add].map(([one]) => one), ...remove])
    if (RESERVED.test(foldedName(name))) faults.push(`changes the header "${name}", which is reserved for the edge`);
  return { set, add, remove };
}

function pathChangeOf(given: Of<'URLRewrite'>['urlRewrite']['path'], faults: string[]): PathChange | undefined {
  if (given === undefined) return undefined;
  const isWhole = given.type === 'ReplaceFullPath';
  const path = utf8Bytes(isWhole ? given.replaceFullPath : given.replacePrefixMatch);
  const value = escapePath(path.startsWith('/') ? path : `/${path}`).replace(/%25(?=[0-9a-f]{2})/gi, '%');
  if (!hasOneReading(value)) faults.push('replaces the path with one that has a "." or ".." segment');
  return { replaces: isWhole ? 'path' : 'prefix', value };
}

function filtersOf(filter: Filter, { faults, notes }: Remarks): Filters {
  switch (filter.type) {
    case 'RequestHeaderModifier':
      return { request: headerChangesOf(filter.requestHeaderModifier, faults) };
    case 'ResponseHeaderModifier':
      return { response: headerChangesOf(filter.responseHeaderModifier, faults) };
    case 'RequestRedirect':
      return { redirect: { ...filter.requestRedirect, path: pathChangeOf(filter.requestRedirect.path, faults) } };
    case 'URLRewrite':
      return { rewrite: { ...filter.urlRewrite, path: pathChangeOf(filter.urlRewrite.path, faults) } };
    case 'CORS':
      return { cors: filter.cors };
    case 'RequestMirror':
      notes.push('is served without its RequestMirror filter, which is not supported');
      return {};
  }
}

export function readFilters(given: readonly unknown[], remarks: Remarks): Filters {
  const [filters, { faults }] = [{} as Filters, remarks];
  for (const one of given as JsonValue[]) {
    const type = text(at(one, 'type'));
    if (!KNOWN.includes(type)) {
      faults.push(`has a filter of the type ${schemas.quoted(type)}, which is not supported and may restrict access`);
      continue;
    }
    const filter = schemas.read(schemas.filter, one, 'filters', faults);
    const added = filter ? filtersOf(filter, remarks) : {};
    if (Object.keys(added).some((key) => key in filters)) faults.push(`repeats the filter ${type}`);
    Object.assign(filters, added);
  }
  if (filters.redirect && filters.rewrite) faults.push('has both a RequestRedirect and a URLRewrite filter');
  return filters;
}
