/** One cluster from its creation to its deletion, as its clients know it. A later cluster of that name is another. */
import type { ClusterSpec } from '../../../src/apiserver/tenants/cluster-resource.ts';
import { now } from './clock.ts';
import type { History, Objects, Restore, Write } from './history.ts';
import type { Reply, Site } from './site.ts';

export const RESOURCES = ['configmaps', 'secrets', 'leases', 'events'] as const;

export const adminTokens = (...tokens: string[]): string =>
  tokens.map((token) => `${token},${token},,system:masters`).join('\n');

export class Subject implements History {
  readonly name: string;
  /** No other cluster accepts it. */
  readonly token: string;
  readonly origin: History['origin'];
  readonly writes: Write[] = [];
  readonly restores: Restore[] = [];
  /** The accepted changes of the spec, the creation included. */
  readonly changes: { generation: number; spec: ClusterSpec }[] = [];
  /** The accepted phases of key rotations. */
  readonly rotations: ('begin' | 'finish')[] = [];
  /** Its CA certificate before them. */
  firstAuthority: string | undefined;
  isDeleted = false;
  readonly #site: Site;
  /** The keys that an update or deletion may find. */
  readonly #keys: Set<string>;
  #attempts = 0;
  #writing: Promise<boolean> | undefined;

  constructor(site: Site, name: string, token: string, origin: History['origin']) {
    this.#site = site;
    this.name = name;
    this.token = token;
    this.origin = origin;
    this.#keys = new Set('source' in origin ? (origin.source as Subject).#keys : origin.keys());
  }

  get hasShards(): boolean {
    return this.changes.some(({ spec }) => spec.shards?.length);
  }

  /** The fields that clients have set, in the order in which the server accepted them. */
  get spec(): ClusterSpec {
    return Object.assign({}, ...this.changes.toSorted((a, b) => a.generation - b.generation).map(({ spec }) => spec));
  }

  /** Undefined while it has no storage. */
  async authority(): Promise<string | undefined> {
    const tenant = await this.#site.deployment.find(this.name);
    return (await tenant?.settings())?.keys.ca.cert;
  }

  pathOf(resource: string): string {
    const api = resource === 'leases' ? 'apis/coordination.k8s.io/v1' : 'api/v1';
    return `/clusters/${this.name}/${api}/namespaces/default/${resource}`;
  }

  /** Creates, updates or deletes an object, unless a write is in progress. Returns whether the cluster has served it. */
  write(
    random: () => number,
    resource: string = RESOURCES[Math.floor(random() * RESOURCES.length)]!,
  ): Promise<boolean> {
    this.#writing ??= this.#write(random, resource).finally(() => (this.#writing = undefined));
    return this.#writing;
  }

  async idle(): Promise<void> {
    await this.#writing;
  }

  async #write(random: () => number, resource: string): Promise<boolean> {
    const known = [...this.#keys].filter((key) => key.startsWith(resource));
    const [choice, id] = [random(), `${this.token}-${++this.#attempts}`];
    const method = choice < 0.4 || known.length === 0 ? 'POST' : choice < 0.8 ? 'PATCH' : 'DELETE';
    const key = method === 'POST' ? `${resource}/${id}` : known[Math.floor(random() * known.length)]!;
    const [start, value] = [now(), method === 'DELETE' ? undefined : id];
    const { status, body } = await this.send(method, key, value);
    this.#site.log(`  ${this.name}: ${method} ${key} ${value ?? ''}: ${status} ${body.message ?? ''}`);
    if (status < 300 || status === 504)
      this.writes.push({ key, value, start, end: now(), isAcknowledged: status < 300 });
    // A write with an unknown outcome may still be applied after a later one.
    if (status === 504 || (status < 300 && value === undefined)) this.#keys.delete(key);
    else if (status < 300) this.#keys.add(key);
    return status < 300 || (status === 404 && body.details?.kind === resource);
  }

  send(method: string, key: string, value: string | undefined): Promise<Reply> {
    const [resource = '', name] = key.split('/');
    const body = value && {
      metadata: { name, annotations: { value } },
      ...(resource === 'secrets' && { stringData: { value } }),
      ...(resource === 'events' && { involvedObject: { namespace: 'default' } }),
    };
    const path = this.pathOf(resource) + (method === 'POST' ? '' : `/${name}`);
    return this.#site.request(method, path, { body, token: this.token });
  }

  /** The objects that clients have written, through an isolate other than the writer's. */
  async read(): Promise<Objects> {
    const objects = new Map<string, string>();
    for (const resource of RESOURCES) {
      const { status, body } = await this.#site.request('GET', this.pathOf(resource), {
        token: this.token,
        via: 'operator',
      });
      if (status !== 200) throw new Error(`listing ${resource}: ${status} ${body.message}`);
      for (const { metadata, data } of body.items) {
        const value = resource === 'secrets' ? atob(data.value) : metadata.annotations?.value;
        if (value !== undefined) objects.set(`${resource}/${metadata.name}`, value);
      }
    }
    return objects;
  }
}
