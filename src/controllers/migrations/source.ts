/** The objects of the resource that a migration names: built-in, custom or aggregated. */
import { servedApis } from '../../apiserver/config/served-apis.ts';
import { collectionPrefix } from '../../apiserver/resources/keys.ts';
import { visitPage } from '../../keyspace/shared/single-page.ts';
import { at, mapOf, objects, text, texts } from '../../machinery/api/fields.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import { compareVersions } from '../../machinery/api/version.ts';
import { ApiError } from '../runtime/api-error.ts';
import type { ControllerClient } from '../runtime/client.ts';
import { pathOf } from '../runtime/connection.ts';

/** Of keys, so a page has some hundred objects at most. */
const PAGE_BYTES = 8 << 10;
const PAGE_LIMIT = 100;

export interface Item {
  namespace: string;
  name: string;
  resourceVersion: string;
  /** The cursor that continues after this object, if the source can resume within a page. */
  after?: string;
}

interface Page {
  items: Item[];
  resourceVersion: string;
  next: string | undefined;
}

type Target = Pick<Resource, 'group' | 'version' | 'groupVersion' | 'resource' | 'kind' | 'namespaced'>;

export interface Source {
  target: Target;
  verbs: ReadonlySet<string>;
  /** A page of the current state. The first cursor is empty. */
  page(cursor: string): Promise<Page>;
}

function keyspaceSource(cluster: ControllerClient, row: Resource): Source {
  async function page(after: string): Promise<Page> {
    const prefix = collectionPrefix(row, '', []);
    const found: Omit<Page, 'next'> = { items: [], resourceVersion: '' };
    const query = { prefix, after, keysOnly: true, maxBytes: PAGE_BYTES };
    const next = await visitPage(cluster.connection.keyspace, query, (records, { revision }) => {
      found.resourceVersion = String(revision);
      found.items = records.map(({ key, modRevision }) => {
        const [name = '', namespace = ''] = key.slice(prefix.length).split('/').reverse();
        return { namespace, name, resourceVersion: String(modRevision), after: key };
      });
    });
    return { ...found, next };
  }
  return { target: row, verbs: row.verbs, page };
}

function aggregatedSource(cluster: ControllerClient, target: Target, verbs: string[]): Source {
  async function page(token: string): Promise<Page> {
    const query = new URLSearchParams({ limit: String(PAGE_LIMIT), ...(token !== '' && { continue: token }) });
    const list = await cluster.api.listMetadata(`${pathOf({ ...target, namespaced: false }, '')}?${query}`);
    const items = objects(list.items).map(({ metadata }) => {
      const { namespace, name, resourceVersion } = mapOf(metadata);
      return { namespace: text(namespace), name: text(name), resourceVersion: text(resourceVersion) };
    });
    const resourceVersion = text(at(list, 'metadata', 'resourceVersion'));
    return { items, resourceVersion, next: text(at(list, 'metadata', 'continue')) || undefined };
  }
  return { target, verbs: new Set(verbs), page };
}

/** In the preferred version. Undefined if discovery does not list the resource. */
export async function findSource(
  cluster: ControllerClient,
  group: string,
  resource: string,
): Promise<Source | undefined> {
  const { connection } = cluster;
  const builtin = [...servedApis(connection.config).values()].flatMap((rows) => rows.get(resource) ?? []);
  const [row] = [...builtin, ...(await connection.customResources())]
    .filter((one) => one.group === group && one.resource === resource)
    .sort((a, b) => compareVersions(a.version, b.version));
  if (row !== undefined) return keyspaceSource(cluster, row);
  const versions = (await connection.aggregated()).filter((one) => one.group === group);
  for (const { version, groupVersion } of versions.sort((a, b) => b.versionPriority - a.versionPriority)) {
    const discovery = await cluster.api.get(`/apis/${groupVersion}`).catch((error: unknown) => {
      if (!(error instanceof ApiError)) throw error;
    });
    const entry = objects(discovery?.resources).find(({ name }) => name === resource);
    if (entry === undefined) continue;
    const target = { group, version, groupVersion, resource, kind: text(entry.kind), namespaced: !!entry.namespaced };
    return aggregatedSource(cluster, target, texts(entry.verbs));
  }
  return undefined;
}
