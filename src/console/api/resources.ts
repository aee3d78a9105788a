/** Discovery, and the API paths and console links of resources. */
import type { ObjectMeta } from '../../machinery/api/object.ts';
import { href, type Query } from '../route.ts';
import { type Api, ApiError, hasStatus, pathOf } from './client.ts';

const DISCOVERY = 'application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList';

export interface ResourceRef {
  /** Empty for the core group. */
  group: string;
  version: string;
  resource: string;
}

export interface ResourceType extends ResourceRef {
  kind: string;
  namespaced: boolean;
  shortNames: string[];
}

interface DiscoveredResource {
  resource: string;
  responseKind?: { kind: string };
  scope: string;
  verbs?: string[];
  shortNames?: string[];
}

interface Discovery {
  items?: { metadata?: { name?: string }; versions?: { version: string; resources?: DiscoveredResource[] }[] }[];
}

export const core = (resource: string): ResourceRef => ({ group: '', version: 'v1', resource });

export const isCore = ({ group, resource }: ResourceRef, name: string): boolean => group === '' && resource === name;

export const apiVersionOf = ({ group, version }: ResourceRef): string => (group ? `${group}/${version}` : version);

/** As kubectl takes it. */
export const qualifiedName = ({ group, resource }: ResourceRef): string => (group ? `${resource}.${group}` : resource);

const rootOf = ({ group, version }: ResourceRef): string[] => (group ? ['apis', group, version] : ['api', version]);

export const collectionPath = (ref: ResourceRef, namespace = ''): string =>
  pathOf(...rootOf(ref), ...(namespace ? ['namespaces', namespace] : []), ref.resource);

const segmentsOf = ({ cluster }: Api, { group, version, resource }: ResourceRef): string[] => [
  'clusters',
  cluster,
  'resources',
  group || 'core',
  version,
  resource,
];

export const listHref = (api: Api, ref: ResourceRef, query?: Query): string => href(segmentsOf(api, ref), query);

export const objectHref = (api: Api, ref: ResourceRef, { name = '', namespace }: ObjectMeta, view?: string): string =>
  href([...segmentsOf(api, ref), name], { namespace, view });

/** Every resource that can be listed, in its preferred version. */
export async function discover(api: Api, signal: AbortSignal): Promise<ResourceType[]> {
  const lists = await Promise.all(
    ['/api', '/apis'].map((path) => api.json<Discovery>(path, { accept: DISCOVERY, signal })),
  );
  const types = new Map<string, ResourceType>();
  for (const { metadata, versions = [] } of lists.flatMap(({ items }) => items ?? []))
    for (const { version, resources = [] } of versions)
      for (const { resource, responseKind, scope, verbs, shortNames = [] } of resources) {
        const ref = { group: metadata?.name ?? '', version, resource };
        const type = { ...ref, kind: responseKind?.kind ?? resource, namespaced: scope === 'Namespaced', shortNames };
        if (verbs?.includes('list') && !types.has(qualifiedName(ref))) types.set(qualifiedName(ref), type);
      }
  return [...types.values()];
}

async function describeVersion(api: Api, ref: ResourceRef, signal: AbortSignal): Promise<ResourceType> {
  type Listed = { resources?: { name: string; kind: string; namespaced: boolean; shortNames?: string[] }[] };
  const { resources } = await api.json<Listed>(pathOf(...rootOf(ref)), { signal });
  const found = resources?.find(({ name }) => name === ref.resource && !name.includes('/'));
  if (found === undefined) throw new ApiError(404, `${apiVersionOf(ref)} has no resource "${ref.resource}".`);
  return { ...ref, kind: found.kind, namespaced: found.namespaced, shortNames: found.shortNames ?? [] };
}

/** A link cannot know which versions a CRD has, so one that is not served stands for the preferred version. */
export const describe: typeof describeVersion = (api, ref, signal) =>
  describeVersion(api, ref, signal).catch(async (error: unknown) => {
    const served = hasStatus(error, 404) ? await discover(api, signal) : [];
    return served.find((one) => qualifiedName(one) === qualifiedName(ref)) ?? Promise.reject(error);
  });
