import rawOperations from '#tables/operations';
import operationChanges from '#tables/operations.changes';
import { isEnabled } from '../../../machinery/api/features.ts';
import { groupOf } from '../../../machinery/api/fields.ts';
import type { GroupVersionKind } from '../../../machinery/api/object.ts';
import { perRelease, type Release } from '../../../machinery/api/releases.ts';
import { type Apis, knownApis } from '../../../machinery/api/resource.ts';
import { definition, schemaTable } from '../../../machinery/api/schema.ts';
import { releaseTable } from '../../../machinery/api/table-changes.ts';
import { ownValue } from '../../../util/own.ts';
import { releaseOfApis } from '../../config/served-apis.ts';
import { described, descriptionFacts, unpackDescriptions } from './descriptions.ts';
import {
  ALL_TYPES,
  camelGroup,
  type Definition,
  JSON_TYPES,
  type Operation,
  type Paths,
  type Specification,
  STREAM_TYPES,
} from './model.ts';

/** The API that is served without any custom resource. */

interface RawOperation {
  id: string;
  action?: string;
  gvk?: string;
  body?: string;
  consumes?: number;
  query?: number;
  responses: Record<string, string | null>;
}

const operationTable = releaseTable<{ lists: string[][]; operations: Record<string, Record<string, RawOperation>> }>(
  rawOperations,
  operationChanges,
);

const INGRESS_RULE = 'io.k8s.api.networking.v1.IngressRule';

/**
 * Definitions of built-in types by name, with their descriptions, and what is said of parameters. The descriptions are
 * unpacked for whoever asks for the look-ups.
 */
export function builtinTexts(release: Release): Pick<Specification, 'release' | 'definition' | 'parameter'> {
  const descriptions = unpackDescriptions();
  const { parameters, definitions } = descriptions;
  if (isEnabled({ kubernetesVersion: release }, 'IngressRuleHttpDescribed'))
    definitions[INGRESS_RULE] = { http: 'http lists the HTTP paths of the rule.', ...definitions[INGRESS_RULE] };
  return {
    release,
    definition: (name) => {
      const bare = bareDefinition(name, release);
      return bare && described(name, bare, descriptions);
    },
    parameter: (name) => (Object.hasOwn(parameters, name) ? parameters[name] : undefined),
  };
}

/** A built-in definition without descriptions, which need not be unpacked for it. */
export const bareDefinition = (name: string, release: Release): Definition | undefined =>
  definition(name, release) as Definition | undefined;

/** The form that OpenAPI 2 gives to the few definitions that it writes otherwise. */
export const definitionInV2 = (name: string, release: Release): Definition | undefined =>
  ownValue(schemaTable(release).asInV2, name) as Definition | undefined;

/** `/apis/apps/v1/namespaces/…` → `apis/apps/v1`: which document of OpenAPI 3 a path is in. */
function documentOf(path: string): string {
  const parts = path.split('/').filter((part) => part !== '');
  const depth: Record<string, number> = { api: 2, apis: 3, version: 1, '.well-known': 2, openid: 3 };
  return parts.slice(0, depth[parts[0] ?? ''] ?? 1).join('/');
}

function tagOf(document: string): string {
  const [root = '', group, version] = document.split('/');
  if (root === 'api') return group === undefined ? 'core' : `core_${group}`;
  if (root === '.well-known') return 'WellKnown';
  if (root !== 'apis' || group === undefined) return root;
  return version === undefined ? camelGroup(group) : `${camelGroup(group)}_${version}`;
}

function parseGvk(text: string): GroupVersionKind {
  const [group = '', version = '', kind = ''] = text.split('/');
  return { group, version, kind };
}

const streamed = new Set(['list', 'watch', 'watchlist']);

function producesOf(path: string, raw: RawOperation): string[] {
  if (raw.action === 'connect') return ['*/*'];
  if (path === '/openid/v1/jwks/') return ['application/jwk-set+json'];
  if (path === '/version/' || path === '/.well-known/openid-configuration/') return ['application/json'];
  if (path.endsWith('/log')) return ['text/plain', ...ALL_TYPES];
  return streamed.has(raw.action ?? '') ? [...ALL_TYPES, ...STREAM_TYPES] : ALL_TYPES;
}

/** Discovery says what it takes although it takes nothing; so does everything that is no discovery. */
function consumesOf(path: string, raw: RawOperation, lists: string[][]): string[] {
  if (raw.consumes !== undefined) return lists[raw.consumes]!;
  if (raw.action !== undefined) return ['*/*'];
  if (path === '/version/') return JSON_TYPES.slice(0, 1);
  return path.startsWith('/api') ? ALL_TYPES : [];
}

function operation(path: string, tag: string, raw: RawOperation, lists: string[][]): Operation {
  return {
    id: raw.id,
    tag,
    ...(raw.action === undefined ? {} : { action: raw.action }),
    ...(raw.gvk === undefined ? {} : { gvk: parseGvk(raw.gvk) }),
    consumes: consumesOf(path, raw, lists),
    produces: producesOf(path, raw),
    ...(raw.body === undefined ? {} : { body: raw.body }),
    bodyRequired: raw.action !== 'delete' && raw.action !== 'deletecollection',
    query: raw.query === undefined ? [] : lists[raw.query]!,
    responses: raw.responses,
  };
}

const methods = ['get', 'put', 'post', 'delete', 'options', 'head', 'patch'];

function readPaths(release: Release): ReadonlyMap<string, Paths> {
  const { lists, operations } = operationTable(release);
  const documents = new Map<string, Record<string, Record<string, Operation>>>();
  for (const [path, raws] of Object.entries(operations)) {
    const document = documentOf(path);
    const tag = tagOf(document);
    const paths = documents.get(document) ?? {};
    paths[path] = Object.fromEntries(
      methods.filter((method) => raws[method]).map((method) => [method, operation(path, tag, raws[method]!, lists)]),
    );
    documents.set(document, paths);
  }
  return documents;
}

/** Paths by document of OpenAPI 3; made when OpenAPI is first asked for. */
export const builtinPaths: (release: Release) => ReadonlyMap<string, Paths> = perRelease(readPaths);

/** The paths of one document that a cluster serves; the very same object if that is all of them. */
function servedPaths(apis: Apis, document: string, paths: Paths): Paths | undefined {
  const [root, group] = document.split('/');
  if (root === 'apis' && group !== undefined && document === `apis/${group}`)
    return [...apis.keys()].some((groupVersion) => groupOf(groupVersion) === group) ? paths : undefined;
  const groupVersion = /^apis?\/(.+)$/.exec(document)?.[1] ?? '';
  const rows = apis.get(groupVersion);
  if (rows === knownApis(releaseOfApis(apis)).get(groupVersion)) return paths;
  if (rows === undefined) return undefined;
  const isServed = (path: string): boolean => {
    const resource = /^(?:watch\/)?(?:namespaces\/\{namespace\}\/)?([^/]*)/.exec(path.slice(document.length + 2))![1]!;
    return resource === '' || rows.has(resource);
  };
  return Object.fromEntries(Object.entries(paths).filter(([path]) => isServed(path)));
}

/** As {@link builtinPaths}, for the resources that a cluster serves. */
export const pathsOf = (apis: Apis): [document: string, paths: Paths][] =>
  [...builtinPaths(releaseOfApis(apis))].flatMap(([document, all]) => {
    const paths = servedPaths(apis, document, all);
    return paths === undefined ? [] : [[document, paths]];
  });

/** Text that changes whenever the documents of the built-in API do. */
export const builtinFacts = (release: Release): string =>
  JSON.stringify([release, operationTable(release), schemaTable(release), descriptionFacts]);
