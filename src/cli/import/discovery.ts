/** Decides which collections of the source to read: each stored resource once, in a version that the copy has. */
import { type ApiSettings, servedApis } from '../../apiserver/config/served-apis.ts';
import { at, int, mapOf, objects, text, texts } from '../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../machinery/api/object.ts';
import { builtins, type Resource } from '../../machinery/api/resource.ts';
import type { Notes } from './notes.ts';
import { isLocalFailure, type Source } from './source.ts';

export interface Collection extends Pick<Resource, 'group' | 'groupVersion' | 'resource' | 'kind' | 'namespaced'> {
  /** Of a custom resource, as a snapshot records it. */
  definition?: { generation: number; selectableFields: string[] };
}

export const nameOfResource = ({ resource, group }: Pick<Collection, 'resource' | 'group'>): string =>
  group === '' ? resource : `${resource}.${group}`;

/** The names come from the source, and must not lead to another path. */
export function pathOf(
  { group, groupVersion, resource }: Pick<Collection, 'group' | 'groupVersion' | 'resource'>,
  namespace?: string,
): string {
  const scope = namespace === undefined ? [] : ['namespaces', namespace];
  const segments = [group === '' ? 'api' : 'apis', ...groupVersion.split('/'), ...scope, resource];
  return `/${segments.map(encodeURIComponent).join('/')}`;
}

/** The group versions of each group, the preferred one first. The core group precedes `events.k8s.io`. */
export async function groupsOf(source: Source): Promise<Map<string, string[]>> {
  const versionsOf = (group: JsonObject): string[] => objects(group.versions).map((one) => text(one.groupVersion));
  const named = objects((await source.get('/apis')).groups);
  return new Map([['', ['v1']], ...named.map((group): [string, string[]] => [text(group.name), versionsOf(group)])]);
}

const BUILT_IN_GROUPS: ReadonlySet<string> = new Set(
  [...builtins.values()].flatMap((rows) => [...rows.values()].map(({ group }) => group)),
);

export const isBuiltInGroup = (group: string): boolean => BUILT_IN_GROUPS.has(group);

export async function builtInCollections(
  source: Source,
  groups: Map<string, string[]>,
  settings: ApiSettings,
  notes: Notes,
): Promise<Resource[]> {
  const byStorage = new Map<string, Resource>();
  const isServed = new Map<string, boolean>();
  for (const [group, versions] of groups)
    for (const groupVersion of isBuiltInGroup(group) ? versions : []) {
      const list = await source
        .get(pathOf({ group, groupVersion, resource: '' }).slice(0, -1))
        .catch((error: unknown) => {
          if (!isLocalFailure(error)) throw error;
          notes.add(`Not read: the API ${groupVersion} (${error.message})`);
        });
      for (const { name, verbs } of objects(list?.resources)) {
        const resource = text(name);
        if (resource.includes('/') || !texts(verbs).includes('list')) continue;
        const row = servedApis(settings).get(groupVersion)?.get(resource);
        const full = nameOfResource({ group, resource });
        isServed.set(full, isServed.get(full) || row !== undefined);
        if (row?.storage !== undefined && !byStorage.has(row.storage.prefix)) byStorage.set(row.storage.prefix, row);
      }
    }
  for (const [name, served] of isServed)
    if (!served) notes.add(`Not copied: ${name} (the copy serves none of its versions)`);
  return [...byStorage.values()];
}

/** In the storage version if that is served, so that the source need not call a conversion webhook. */
export function customCollection({ metadata, spec }: KubeObject): Collection | undefined {
  const served = objects(at(spec, 'versions')).filter((version) => version.served === true);
  const version = served.find(({ storage }) => storage === true) ?? served[0];
  if (version === undefined) return undefined;
  const { group, names, scope } = mapOf(spec);
  return {
    group: text(group),
    groupVersion: `${text(group)}/${text(version.name)}`,
    resource: text(at(names, 'plural')),
    kind: text(at(names, 'kind')),
    namespaced: scope === 'Namespaced',
    definition: {
      generation: Math.max(1, int(metadata.generation)),
      selectableFields: objects(version.selectableFields).map(({ jsonPath }) => text(jsonPath).slice(1)),
    },
  };
}
