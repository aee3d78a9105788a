/** What an isolate knows of a cluster's Ingresses. All reads are passive, so visitors never wake the replicas. */

import { recordsOf } from '../../keyspace/pages.ts';
import { at, objects, text } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { decodeStored } from '../../machinery/codec/stored.ts';
import { ingressClassOf } from '../../machinery/meta/ingress.ts';
import { isSimulated } from '../../machinery/meta/simulation.ts';
import type { Keyspace, ListRequest, Selector, StoredRecord } from '../../protocol/keyspace.ts';
import { BudgetedCache } from '../../util/budgeted-cache.ts';
import { ExpiringCache } from '../../util/cache.ts';
import type { Config } from '../config/index.ts';
import { isEdgeClass, namespaceHashIn, namespaceHashOf } from '../config/ingress-names.ts';
import { originalUidOf } from '../config/original-uid.ts';
import { SERVICE_LABEL } from '../outbound/service.ts';
import { RecentValue } from '../tenants/recent-value.ts';
import { addIngress, type Rules, type Site, servicesOf } from './rules.ts';
import { type Endpoint, portsOf, type Services } from './services.ts';

const INGRESSES = '/registry/ingress/';
const CACHE_BYTES = 8 << 20;
/** Estimated memory of an entry, and of each site, path, port, endpoint or namespace in it. */
const [ENTRY_BYTES, ITEM_BYTES] = [2_000, 250];
/** A pod keeps its address and its node. */
const POD_MS = 600_000;

export interface NamespaceRoutes extends Rules {
  namespace: string;
  services: Services;
}

export interface RouteDeps {
  config: Config;
  /** Passive. */
  keyspace(): Keyspace;
  keep(work: Promise<unknown>): void;
}

/** The namespaces that have Ingresses, by their hash. */
type Namespaces = Map<string, string[]>;

function itemsIn(value: NamespaceRoutes | Namespaces | undefined): number {
  if (value === undefined || value instanceof Map) return value?.size ?? 0;
  const ports = [...value.services.values()].flat();
  const paths = [...value.paths.values()].reduce((sum, { length }) => sum + length, 0);
  return ports.reduce((sum, { endpoints }) => sum + 1 + endpoints.length, value.sites.size + paths);
}

const cache = new BudgetedCache<string, { last: NamespaceRoutes | Namespaces | undefined }>(
  CACHE_BYTES,
  // An entry that the cache refused would be read for every request.
  ({ last }) => Math.min(CACHE_BYTES, ENTRY_BYTES + ITEM_BYTES * itemsIn(last)),
);
const podNodes = new ExpiringCache<string>(4_000, POD_MS, 256);

export class Routes {
  readonly #deps: RouteDeps;

  constructor(deps: RouteDeps) {
    this.#deps = deps;
  }

  /** A miss is checked with a fresh read, so a name works as soon as it is in the status. */
  async find(label: string): Promise<{ routes: NamespaceRoutes; site: Site } | undefined> {
    const hash = namespaceHashIn(label);
    const known = (cache.get(this.#keyOf(''))?.last as Namespaces | undefined)?.get(hash) ?? [];
    const found = await this.#findIn(known, label);
    if (found !== undefined) return found;
    const all = await this.#recent('', () => this.#readNamespaces(), 'fresh');
    return this.#findIn(all.get(hash) ?? [], label, 'fresh');
  }

  of(namespace: string, freshness?: 'fresh'): Promise<NamespaceRoutes> {
    return this.#recent(namespace, (previous) => this.#readRoutes(namespace, previous), freshness);
  }

  /** The node of an endpoint's pod. Undefined unless that pod has the address, because slices can be written by hand. */
  async nodeOf(namespace: string, { pod, address }: Endpoint): Promise<string | undefined> {
    const key = this.#keyOf(`${namespace}/${pod}/${address}`);
    const cached = podNodes.get(key, Date.now());
    if (cached !== undefined) return cached;
    const object = await this.#get(`/registry/pods/${namespace}/${pod}`);
    if (!objects(at(object, 'status', 'podIPs')).some(({ ip }) => ip === address)) return undefined;
    const node = text(at(object, 'spec', 'nodeName'));
    podNodes.set(key, node, Date.now());
    return node;
  }

  async isSimulatedNode(name: string): Promise<boolean> {
    const node = await this.#get(`/registry/minions/${name}`);
    return node !== undefined && isSimulated(node);
  }

  async #findIn(namespaces: string[], label: string, freshness?: 'fresh'): ReturnType<Routes['find']> {
    for (const namespace of namespaces) {
      const routes = await this.of(namespace, freshness);
      const site = routes.sites.get(label);
      if (site !== undefined) return { routes, site };
    }
    return undefined;
  }

  #keyOf(name: string): string {
    return `${this.#deps.config.tenant.uid}/${name}`;
  }

  #recent<T extends NamespaceRoutes | Namespaces>(
    name: string,
    read: (previous: T | undefined) => Promise<T>,
    freshness?: 'fresh',
  ): Promise<T> {
    const key = this.#keyOf(name);
    const cached = cache.get(key);
    const entry = (cached ?? new RecentValue()) as RecentValue<T>;
    const measure = (): void => cache.set(key, entry);
    if (cached === undefined) measure();
    const { keep } = this.#deps;
    const source = { read, keep: (work: Promise<unknown>) => keep(work.then(measure)) };
    return entry.last === undefined ? entry.get(source).finally(measure) : entry.get(source, freshness);
  }

  async #readNamespaces(): Promise<Namespaces> {
    const names = new Set<string>();
    for await (const { key } of this.#records(INGRESSES, { keysOnly: true })) names.add(key.split('/')[3]!);
    return Map.groupBy(names, (name) => namespaceHashOf(originalUidOf(this.#deps.config), name));
  }

  /** The Services of the previous read are read beside the rules, so that all lists share one call. */
  async #readRoutes(namespace: string, previous: NamespaceRoutes | undefined): Promise<NamespaceRoutes> {
    const expected = new Set(previous ? servicesOf(previous) : []);
    const [rules, early] = await Promise.all([
      this.#readRules(namespace),
      this.#readServices(namespace, [...expected]),
    ]);
    const named = servicesOf(rules);
    const services = named.every((name) => expected.has(name)) ? early : await this.#readServices(namespace, named);
    return { ...rules, namespace, services };
  }

  async #readRules(namespace: string): Promise<Rules> {
    const rules: Rules = { sites: new Map(), paths: new Map() };
    const classes = this.#objects('/registry/ingressclasses/').then(
      (all) => new Map(all.map((each) => [each.metadata.name, each])),
    );
    const addAll = async (): Promise<void> => {
      for await (const record of this.#records(`${INGRESSES}${namespace}/`)) {
        const ingress = decodeStored(record);
        const name = ingressClassOf(ingress);
        if (isEdgeClass(name, (await classes).get(name))) addIngress(rules, originalUidOf(this.#deps.config), ingress);
      }
    };
    await Promise.all([classes, addAll()]);
    return rules;
  }

  async #readServices(namespace: string, values: string[]): Promise<Services> {
    if (values.length === 0) return new Map();
    const [services, slices] = await Promise.all([
      this.#objects(`/registry/services/specs/${namespace}/`, {
        labels: [],
        fields: [{ op: 'in', key: 'metadata.name', values }],
      }),
      this.#objects(`/registry/endpointslices/${namespace}/`, {
        labels: [{ op: 'in', key: SERVICE_LABEL, values }],
        fields: [],
      }),
    ]);
    const slicesOf = Map.groupBy(slices, ({ metadata }) => metadata.labels?.[SERVICE_LABEL]);
    const range = this.#deps.config.serviceClusterIPRange;
    return new Map(
      services.map((each) => [each.metadata.name!, portsOf(each, slicesOf.get(each.metadata.name) ?? [], range)]),
    );
  }

  #records(prefix: string, options: Pick<ListRequest, 'keysOnly' | 'selector'> = {}): AsyncIterable<StoredRecord> {
    const request: ListRequest = { prefix, limit: 0, consistency: { type: 'linearizable' }, ...options };
    return recordsOf(this.#deps.keyspace(), request, { snapshot: false });
  }

  #objects(prefix: string, selector?: Selector): Promise<KubeObject[]> {
    return Array.fromAsync(this.#records(prefix, selector && { selector }), (record) => decodeStored(record));
  }

  async #get(key: string): Promise<KubeObject | undefined> {
    const [record] = (await this.#deps.keyspace().get([key], { type: 'linearizable' })).records;
    return record && decodeStored(record);
  }
}
