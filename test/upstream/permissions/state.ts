/** Finds what a request changed, and undoes it, so that every request meets the same objects. */
import { isDeepStrictEqual } from 'node:util';
import type { Tree } from '../../e2e/api.ts';
import type { Client } from './client.ts';
import { groupPath, objectOf, type Resource } from './generator.ts';
import { BACKEND_ADDRESS, NAMES, NAMESPACES, podPort, RESOURCES } from './resources.ts';

/** By `NAMESPACE/NAME`, or by name. */
type Objects = Map<string, Tree>;

export const keyOf = ({ metadata }: Tree): string => [metadata.namespace, metadata.name].filter(Boolean).join('/');

const collectionOf = (resource: Resource, { metadata }: Tree): string =>
  `${groupPath(resource)}${resource.namespaced ? `/namespaces/${metadata.namespace}` : ''}/${resource.plural}`;

async function create(client: Client, resource: Resource, name: string, namespace: string): Promise<void> {
  const object = objectOf(resource, name, namespace);
  const collection = collectionOf(resource, object);
  await client.json('POST', collection, object);
  if (resource.kind === 'Pod') await client.json('PATCH', `${collection}/${name}/status`, { status: object.status });
  if (resource.kind === 'Service') await createEndpoints(client, name, namespace);
}

/** Deleting a Service deletes its Endpoints, but not its EndpointSlice. */
async function createEndpoints(client: Client, name: string, namespace: string): Promise<void> {
  const [targetRef, ports] = [{ kind: 'Pod', name, namespace }, [{ name: '', port: podPort(name, namespace) }]];
  await client.json('PUT', `/api/v1/namespaces/${namespace}/endpoints/${name}`, {
    metadata: { name },
    subsets: [{ addresses: [{ ip: BACKEND_ADDRESS, targetRef }], ports }],
  });
  const slices = `/apis/discovery.k8s.io/v1/namespaces/${namespace}/endpointslices`;
  if ((await client.call('GET', `${slices}/${name}`)).status === 200) return;
  await client.json('POST', slices, {
    metadata: { name, labels: { 'kubernetes.io/service-name': name } },
    addressType: 'IPv4',
    endpoints: [{ addresses: [BACKEND_ADDRESS], targetRef, conditions: { ready: true } }],
    ports,
  });
}

async function remove(client: Client, resource: Resource, object: Tree): Promise<void> {
  const { name } = object.metadata;
  const path = `${collectionOf(resource, object)}/${name}`;
  await client.json('DELETE', `${path}?gracePeriodSeconds=0`);
  if (resource.kind !== 'Namespace') return;
  // No controller runs, so the namespace's contents stay.
  const { status, text } = await client.call('GET', path);
  if (status === 200) await client.json('PUT', `${path}/finalize`, { ...JSON.parse(text), spec: {} });
  await client.call('DELETE', path);
}

export async function createObjects(client: Client): Promise<void> {
  for (const resource of RESOURCES) {
    const namespaces = resource.namespaced ? NAMESPACES : [''];
    await Promise.all(
      namespaces.flatMap((namespace) => NAMES.map((name) => create(client, resource, name, namespace))),
    );
  }
}

const isMap = (value: unknown): boolean => typeof value === 'object' && value !== null && !Array.isArray(value);

function changedFields(before: Tree, after: Tree, path = ''): string[] {
  if (isDeepStrictEqual(before, after) || /^\.metadata\.(resourceVersion|managedFields)$/.test(path)) return [];
  if (!isMap(before) || !isMap(after)) return [path];
  const keys = Object.keys({ ...before, ...after }).sort();
  return keys.flatMap((key) => changedFields(before[key], after[key], `${path}.${key}`));
}

export class State {
  readonly #client: Client;
  readonly #objects = new Map<string, Objects>();
  #revision = '';

  private constructor(client: Client) {
    this.#client = client;
  }

  static async read(client: Client): Promise<State> {
    const state = new State(client);
    state.#revision = await state.#currentRevision();
    for (const resource of RESOURCES) state.#objects.set(resource.kind, await state.#list(resource));
    return state;
  }

  /** Adds the current resourceVersion, which an update of a custom object needs. */
  withVersion(body: Tree): Tree {
    const resourceVersion = this.#objects.get(body.kind)?.get(keyOf(body))?.metadata.resourceVersion;
    return { ...body, metadata: { ...body.metadata, resourceVersion } };
  }

  /** Returns the changes that it undid. It takes one small read when nothing was written. */
  async restore(): Promise<string[]> {
    if ((await this.#currentRevision()) === this.#revision) return [];
    const lists = await Promise.all(RESOURCES.map((resource) => this.#list(resource)));
    const changes: string[] = [];
    for (const [index, resource] of RESOURCES.entries())
      changes.push(...(await this.#restore(resource, lists[index]!)));
    this.#revision = await this.#currentRevision();
    return changes;
  }

  async #restore(resource: Resource, current: Objects): Promise<string[]> {
    const original = this.#objects.get(resource.kind)!;
    if (isDeepStrictEqual(original, current)) return [];
    const changes: string[] = [];
    for (const key of [...new Set([...original.keys(), ...current.keys()])].sort()) {
      const [before, after] = [original.get(key), current.get(key)];
      if (isDeepStrictEqual(before, after)) continue;
      const change = !before ? 'created' : !after ? 'deleted' : changedFields(before, after).join(' ');
      if (change !== '') changes.push(`${resource.plural} ${key} ${change}`);
      if (after) await remove(this.#client, resource, after);
      if (before) await create(this.#client, resource, before.metadata.name, before.metadata.namespace);
    }
    this.#objects.set(resource.kind, await this.#list(resource));
    return changes;
  }

  /** Every generated body has the label. The server's own objects do not. */
  async #list(resource: Resource): Promise<Objects> {
    const { items } = await this.#client.json('GET', `${groupPath(resource)}/${resource.plural}?labelSelector=team`);
    return new Map(items.map((item: Tree) => [keyOf(item), item]));
  }

  /** Any list, even an empty one, carries the revision of the whole store. */
  async #currentRevision(): Promise<string> {
    return (await this.#client.json('GET', '/api/v1/podtemplates')).metadata.resourceVersion;
  }
}
