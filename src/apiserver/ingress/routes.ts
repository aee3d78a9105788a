/** What an isolate knows of a cluster's Ingresses. All reads are passive, so visitors never wake the replicas. */

import { recordsOf } from '../../keyspace/shared/pages.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { decodeStored } from '../../machinery/codec/stored.ts';
import { ingressClassOf, isEdgeClass, SERVICE_LABEL } from '../../machinery/meta/ingress.ts';
import { isSimulated } from '../../machinery/meta/simulation.ts';
import type { Keyspace, ListRequest, Revision, Selector, StoredRecord } from '../../protocol/keyspace.ts';
import { BudgetedCache } from '../../util/budgeted-cache.ts';
import { sum } from '../../util/counts.ts';
import { namedAs } from '../admission/lookup.ts';
import type { Config } from '../config/index.ts';
import { namespaceHashIn, namespaceHashOf } from '../config/ingress-names.ts';
import { originalUidOf } from '../config/original-uid.ts';
import { RecentValue } from '../tenants/recent-value.ts';
import { Page } from './page.ts';
import { newPatternMeter } from './patterns.ts';
import { planIngress, serviceNamesOf } from './plan.ts';
import { type PodSummary, summarizePod } from './pods.ts';
import { addIngress, emptyRules, type Rules, type Site } from './rules.ts';
import { type ServicePort, type Services, summarizeService } from './services.ts';

const INGRESSES = '/registry/ingress/';
const PODS = '/registry/pods/';
const CACHE_BYTES = 8 << 20;
/** Estimated memory of an entry, and of each site, path, port, endpoint, pod or namespace in it. */
const [ENTRY_BYTES, ITEM_BYTES] = [2_000, 250];

export interface NamespaceRoutes extends Rules {
  namespace: string;
  /** Of the namespace. */
  uid: string | undefined;
  hasSeveralNames: boolean;
  /** The Services that the Ingresses name, whether or not they exist. */
  named: string[];
  services: Services;
  /** Those that the endpoints name. */
  pods: Map<string, PodSummary>;
}

export interface Found {
  routes: NamespaceRoutes;
  site: Site;
}

export interface RouteDeps {
  config: Config;
  /** Passive. */
  keyspace(): Keyspace;
  keep(work: Promise<unknown>): void;
}

/** The namespaces that have Ingresses, by their hash. */
type Namespaces = Map<string, string[]>;

const portsIn = (services: Services): ServicePort[] => [...services.values()].flatMap(({ ports }) => ports);

function itemsIn(value: NamespaceRoutes | Namespaces | undefined): number {
  if (value === undefined || value instanceof Map) return value?.size ?? 0;
  const ports = portsIn(value.services);
  const paths = sum(value.paths.values().map(({ length }) => length));
  return sum(ports.map(({ endpoints }) => 1 + endpoints.length)) + value.sites.size + paths + value.pods.size;
}

const cache = new BudgetedCache<string, { last: NamespaceRoutes | Namespaces | undefined }>(
  CACHE_BYTES,
  // An entry that the cache refused would be read for every request.
  ({ last }) => Math.min(CACHE_BYTES, ENTRY_BYTES + ITEM_BYTES * itemsIn(last)),
);

export class Routes {
  readonly #deps: RouteDeps;

  constructor(deps: RouteDeps) {
    this.#deps = deps;
  }

  /** A miss is checked with a fresh read, so a name works as soon as it is in the status. */
  async find(label: string): Promise<Found | undefined> {
    const hash = namespaceHashIn(label);
    const known = (cache.get(this.#keyOf(''))?.last as Namespaces | undefined)?.get(hash) ?? [];
    const found = await this.#findIn(known, label);
    if (found?.site.isClaimed === false) return found;
    // A claim counts only after every namespace with this hash has been seen.
    const freshness = found ? undefined : 'fresh';
    const all = await this.#recent('', () => this.#readNamespaces(), freshness);
    return this.#findIn(all.get(hash) ?? [], label, freshness);
  }

  of(namespace: string, freshness?: 'fresh'): Promise<NamespaceRoutes> {
    return this.#recent(namespace, (previous) => this.#readRoutes(namespace, previous), freshness);
  }

  async isSimulatedNode(name: string): Promise<boolean> {
    const node = await this.#get(`/registry/minions/${name}`);
    return node !== undefined && isSimulated(node);
  }

  /** Anyone can find a namespace's name with another's hash. So a derived name beats a claim, and two claims void each other. */
  async #findIn(namespaces: string[], label: string, freshness?: 'fresh'): Promise<Found | undefined> {
    const claims: Found[] = [];
    for (const namespace of namespaces) {
      const routes = await this.of(namespace, freshness);
      const site = routes.sites.get(label);
      if (site?.isClaimed === false) return { routes, site };
      if (site !== undefined) claims.push({ routes, site });
    }
    if (claims.length > 1)
      throw new Page(409, 'Ingresses of two namespaces have this name as their host, so neither is served.');
    return claims[0];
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
    const expected = new Set(previous?.named);
    const [ingresses, [own], early, revisions] = await Promise.all([
      this.#readIngresses(namespace),
      // As a list of one key, which shares that call.
      this.#objects(`/registry/namespaces/${namespace}`),
      this.#readServices(namespace, [...expected]),
      previous?.pods.size ? this.#podRevisions(namespace) : undefined,
    ]);
    const named = [...new Set(ingresses.flatMap(serviceNamesOf))];
    const services = named.every((name) => expected.has(name)) ? early : await this.#readServices(namespace, named);
    const [rules, meter] = [emptyRules(), newPatternMeter()];
    for (const one of ingresses)
      addIngress(rules, originalUidOf(this.#deps.config), one, planIngress(one, services, meter));
    const unchanged = [...(previous?.pods ?? [])].filter(([name, { revision }]) => revisions?.get(name) === revision);
    const pods = await this.#readPods(namespace, services, new Map(unchanged));
    return {
      ...rules,
      namespace,
      uid: own?.metadata.uid,
      hasSeveralNames: sum(rules.labels.values().map(({ size }) => size)) > 1,
      named,
      services,
      pods,
    };
  }

  async #podRevisions(namespace: string): Promise<Map<string, Revision>> {
    const [prefix, revisions] = [`${PODS}${namespace}/`, new Map<string, Revision>()];
    for await (const { key, modRevision } of this.#records(prefix, { keysOnly: true }))
      revisions.set(key.slice(prefix.length), modRevision);
    return revisions;
  }

  /** Reads only the pods that are not among `unchanged`. */
  async #readPods(
    namespace: string,
    services: Services,
    unchanged: NamespaceRoutes['pods'],
  ): Promise<NamespaceRoutes['pods']> {
    const names = new Set(portsIn(services).flatMap(({ endpoints }) => endpoints.map(({ pod }) => pod)));
    const pods = new Map([...unchanged].filter(([name]) => names.has(name)));
    const values = [...names].filter((name) => !pods.has(name));
    if (values.length === 0) return pods;
    for await (const record of this.#records(`${PODS}${namespace}/`, { selector: namedAs(values) })) {
      const pod = decodeStored(record);
      pods.set(pod.metadata.name!, summarizePod(pod, record.modRevision));
    }
    return pods;
  }

  /** Those of the edge's classes, with only the parts that routes depend on. */
  async #readIngresses(namespace: string): Promise<KubeObject[]> {
    const trimmed = (record: StoredRecord): KubeObject => {
      const { metadata, spec } = decodeStored(record);
      const annotations = Object.entries(metadata.annotations ?? {}).filter(([key]) => !key.startsWith('kubectl.'));
      return {
        metadata: { namespace, name: metadata.name!, annotations: Object.fromEntries(annotations) },
        spec: spec!,
      };
    };
    const [classes, ingresses] = await Promise.all([
      this.#objects('/registry/ingressclasses/'),
      Array.fromAsync(this.#records(`${INGRESSES}${namespace}/`), trimmed),
    ]);
    const byName = new Map(classes.map((each) => [each.metadata.name, each]));
    return ingresses.filter((one) => isEdgeClass(ingressClassOf(one), byName.get(ingressClassOf(one))));
  }

  async #readServices(namespace: string, values: string[]): Promise<Services> {
    if (values.length === 0) return new Map();
    const [services, slices] = await Promise.all([
      this.#objects(`/registry/services/specs/${namespace}/`, namedAs(values)),
      this.#objects(`/registry/endpointslices/${namespace}/`, {
        labels: [{ op: 'in', key: SERVICE_LABEL, values }],
        fields: [],
      }),
    ]);
    const slicesOf = Map.groupBy(slices, ({ metadata }) => metadata.labels?.[SERVICE_LABEL]);
    const range = this.#deps.config.serviceClusterIPRange;
    return new Map(
      services.map((each) => [
        each.metadata.name!,
        summarizeService(each, slicesOf.get(each.metadata.name) ?? [], range),
      ]),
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
