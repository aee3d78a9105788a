/** Checks the `subPathExpr` of a container's mounts. No value of a Secret or ConfigMap enters a message. */

import { at, mapOf, objects, text } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { ownValue } from '../../../util/own.ts';
import { core } from '../../runtime/client.ts';
import type { Check, Describe } from './findings.ts';

/** Stands for a value that the pod does not spell out. */
const UNKNOWN = '?';
const SERVICE_VARIABLE = /_(?:SERVICE_HOST$|PORT(?:_|$))/;
/** A longer value is not expanded, so that a path stays small. */
const MAX_VALUE = 128;
const MAX_PATH = 4_096;
/** They are read one after another. With more, a variable is taken to be in one of them. */
const MAX_SOURCES = 16;

function variableValue({ metadata }: KubeObject, { value, valueFrom }: JsonObject): string {
  if (valueFrom === undefined) return text(value);
  const [, map, key = ''] =
    /^metadata\.(labels|annotations)\['(.*)'\]$/.exec(text(at(valueFrom, 'fieldRef', 'fieldPath'))) ?? [];
  return map === undefined ? UNKNOWN : text(ownValue(mapOf(metadata[map]), key));
}

const missingValue = (names: Iterable<string>): string => `missing value for ${[...names].sort().join(', ')}`;

/** Looks for variables in the sources of `envFrom`. */
function sourceCheck(names: readonly string[], [source, ...rest]: readonly JsonObject[], describe: Describe): Check {
  if (names.length === 0) return undefined;
  if (source === undefined) return { ...describe(missingValue(names)), isUncertain: true };
  const [reference, prefix] = [source.secretRef ?? source.configMapRef, text(source.prefix)];
  const judge = (object: KubeObject | undefined): Check => {
    // That is a finding of its own.
    if (object === undefined && at(reference, 'optional') !== true) return undefined;
    const isSet = (name: string): boolean =>
      name.startsWith(prefix) && text(ownValue(mapOf(object?.data), name.slice(prefix.length))) !== '';
    return sourceCheck(
      names.filter((name) => !isSet(name)),
      rest,
      describe,
    );
  };
  return { resource: core(source.secretRef ? 'secrets' : 'configmaps'), name: text(at(reference, 'name')), judge };
}

export function subPathCheck(pod: KubeObject, container: JsonObject, describe: Describe): Check {
  const values = new Map(objects(container.env).map((one) => [text(one.name), variableValue(pod, one)]));
  const [sources, missing, sought] = [objects(container.envFrom), new Set<string>(), new Set<string>()];
  const expand = (_: string, name: string | undefined): string => {
    if (name === undefined) return '$';
    const value = values.get(name) ?? (SERVICE_VARIABLE.test(name) ? UNKNOWN : '');
    if (value === '') (values.has(name) || sources.length === 0 ? missing : sought).add(name);
    return value === '' || value.length > MAX_VALUE ? UNKNOWN : value;
  };
  for (const { subPathExpr } of objects(container.volumeMounts)) {
    const path = text(subPathExpr)
      .slice(0, MAX_PATH)
      .replace(/\$\$|\$\(([^$)]*)\)/g, expand);
    if (missing.size > 0) return describe(missingValue(missing));
    if (path.startsWith('/')) return describe(`error SubPath \`${path}\` must not be an absolute path`);
    if (`/${path}/`.includes('/../')) return describe(`unable to provision SubPath \`${path}\`: must not contain '..'`);
  }
  return sources.length > MAX_SOURCES ? undefined : sourceCheck([...sought], sources, describe);
}
