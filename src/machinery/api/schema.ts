import types from '#tables/types';
import changes from '#tables/types.changes';
import { ownValue } from '../../util/own.ts';
import { perRelease, RELEASES, type Release } from './releases.ts';
import { releaseTable } from './table-changes.ts';

/** A node of a published schema. `$ref` is the bare definition name. */
export interface Schema {
  $ref?: string;
  type?: string;
  format?: string;
  default?: unknown;
  enum?: string[];
  required?: string[];
  properties?: Record<string, Schema>;
  items?: Schema;
  additionalProperties?: Schema;
  oneOf?: Schema[];
  'x-kubernetes-list-type'?: 'atomic' | 'map' | 'set';
  'x-kubernetes-list-map-keys'?: string[];
  'x-kubernetes-map-type'?: 'atomic' | 'granular';
  'x-kubernetes-patch-merge-key'?: string;
  'x-kubernetes-patch-strategy'?: string;
  'x-kubernetes-unions'?: unknown[];
  'x-kubernetes-group-version-kind'?: { group: string; version: string; kind: string }[];
}

/** `asInV2`: the few definitions that OpenAPI 2 writes in another form. */
export const schemaTable: (release: Release) => Record<'definitions' | 'asInV2', Record<string, Schema>> = releaseTable(
  types,
  changes,
);

/** Definition names by `groupVersion kind`. */
const namesOf = perRelease((release): ReadonlyMap<string, string> => {
  const names = new Map<string, string>();
  for (const [name, schema] of Object.entries(schemaTable(release).definitions)) {
    for (const { group, version, kind } of schema['x-kubernetes-group-version-kind'] ?? []) {
      names.set(`${group === '' ? version : `${group}/${version}`} ${kind}`, name);
    }
  }
  return names;
});

/** What the release gives; without one, what the oldest release gives that has it. */
function lookUp<T>(release: Release | undefined, find: (release: Release) => T | undefined): T | undefined {
  if (release !== undefined) return find(release);
  for (const one of RELEASES) {
    const found = find(one);
    if (found !== undefined) return found;
  }
  return undefined;
}

/** The definition of that name (`io.k8s.api.core.v1.Pod`). */
export function definition(name: string, release?: Release): Schema | undefined {
  return lookUp(release, (one) => ownValue(schemaTable(one).definitions, name));
}

/** Name of the definition that describes a kind; lists, Status, DeleteOptions and WatchEvent included. */
export function definitionName(groupVersion: string, kind: string, release?: Release): string | undefined {
  const key = `${groupVersion} ${kind}`;
  return lookUp(release, (one) => namesOf(one).get(key));
}

/** The node itself, or what its `$ref` names. A reference to nothing gives the empty schema. */
export function resolve(node: Schema, release?: Release): Schema {
  return node.$ref === undefined ? node : (definition(node.$ref, release) ?? {});
}
