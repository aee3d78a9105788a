import type { JsonObject } from '../json.ts';
import type { Client } from './client.ts';
import { eventually } from './wait.ts';

const AGGREGATED = 'application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList';

export interface Gvk extends JsonObject {
  group: string;
  version: string;
  kind: string;
}

interface AggregatedResource {
  resource: string;
  responseKind: Gvk;
  scope: 'Cluster' | 'Namespaced';
  singularResource?: string;
  verbs: string[];
  shortNames?: string[];
  categories?: string[];
  subresources?: { subresource: string; responseKind?: Gvk; acceptedTypes?: Gvk[]; verbs: string[] }[];
}

interface AggregatedGroup {
  metadata: { name?: string };
  versions: { version: string; resources?: AggregatedResource[] }[];
}

/** An entry of the older discovery document of one version. */
interface LegacyResource {
  name: string;
  kind: string;
  group?: string;
  version?: string;
  storageVersionHash?: string;
}

interface ApiVersion {
  group: string;
  version: string;
  /** `v1` or `apps/v1`. */
  name: string;
  resources: AggregatedResource[];
  legacy: LegacyResource[];
}

export interface Discovery {
  /** In the order of aggregated discovery: by group, and the preferred version first. */
  versions: ApiVersion[];
  /** In the order of the older `/apis` document. */
  legacyGroups: string[];
}

/** A resource in one version. */
export interface Served {
  api: ApiVersion;
  resource: AggregatedResource;
  /** How the tables name it, such as `apps/v1 deployments`. */
  key: string;
  /** Lists it in all namespaces. */
  path: string;
}

export const rootOf = (groupVersion: string): string =>
  groupVersion.includes('/') ? `/apis/${groupVersion}` : `/api/${groupVersion}`;

export const groupOf = (groupVersion: string): string => groupVersion.slice(0, Math.max(groupVersion.indexOf('/'), 0));

export const isPrerelease = (groupVersion: string): boolean => /(alpha|beta)\d+$/.test(groupVersion);

/** The resources that support all of the verbs. */
export const servedWith = ({ versions }: Discovery, ...verbs: string[]): Served[] =>
  versions.flatMap((api) =>
    api.resources
      .filter((resource) => verbs.every((verb) => resource.verbs.includes(verb)))
      .map((resource) => ({
        api,
        resource,
        key: `${api.name} ${resource.resource}`,
        path: `${rootOf(api.name)}/${resource.resource}`,
      })),
  );

/** Waits until the aggregator has fetched the resources of every registered version. */
export function readDiscovery(client: Client): Promise<Discovery> {
  return eventually(async () => {
    const versions: ApiVersion[] = [];
    for (const root of ['/api', '/apis']) {
      const { items } = await client.get<{ items: AggregatedGroup[] }>(root, AGGREGATED);
      for (const item of items) versions.push(...(await readGroup(client, item)));
    }
    const { groups } = await client.get<{ groups: { name: string; versions: { groupVersion: string }[] }[] }>('/apis');
    for (const { groupVersion } of groups.flatMap((group) => group.versions))
      if (!versions.some(({ name }) => name === groupVersion)) throw new Error(`Discovery lacks ${groupVersion}.`);
    return { versions, legacyGroups: groups.map(({ name }) => name) };
  });
}

function readGroup(client: Client, { metadata: { name: group = '' }, versions }: AggregatedGroup) {
  return Promise.all(
    versions.map(async ({ version, resources }): Promise<ApiVersion> => {
      const name = group === '' ? version : `${group}/${version}`;
      if (resources === undefined) throw new Error(`Discovery lacks the resources of ${name}.`);
      const legacy = await client.get<{ resources: LegacyResource[] }>(rootOf(name));
      return { group, version, name, resources, legacy: legacy.resources };
    }),
  );
}
