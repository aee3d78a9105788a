/** What an isolate knows of a cluster's Ingresses. All reads are passive, so visitors never wake the replicas. */

import { recordsOf } from '../../keyspace/shared/pages.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { decodeStored } from '../../machinery/codec/stored.ts';
import { SERVICE_LABEL } from '../../machinery/meta/ingress.ts';
import { isSimulated } from '../../machinery/meta/simulation.ts';
import type { Keyspace, ListRequest, Revision, StoredRecord } from '../../protocol/storage/keyspace.ts';
import { BudgetedCache } from '../../util/budgeted-cache.ts';
import { sum } from '../../util/counts.ts';
import { newMeter, spend } from '../../util/work-meter.ts';
import { namedAs } from '../admission/lookup.ts';
import type { Config } from '../config/index.ts';
import { namespaceHashIn, namespaceHashOf } from '../config/ingress-names.ts';
import { originalUidOf } from '../config/original-uid.ts';
import { RecentValue } from '../tenants/recent-value.ts';
import { Budget } from './budgets.ts';
import { mergeCanaries } from './canaries.ts';
import { ambiguousName, Page } from './page.ts';
import { newPatternMeter } from './patterns.ts';
import { planIngress, serviceNamesOf } from './plan.ts';
import { type PodSummary, summarizePod } from './pods.ts';
import { RecordHolder, servedIngresses, servicesOf, TooLarge, versionOf } from './route-records.ts';
import { addIngress, emptyRules, type Rules, type Site } from './rules.ts';
import { ITEM_BYTES, type ServicePort, type Services } from './services.ts';

const INGRESSES = '/registry/ingress/';
const NAMESPACES = '/registry/namespaces/';
const PODS = '/registry/pods/';
const CACHE_BYTES = 8 << 20;
const ENTRY_BYTES = 2_000;
/** For each route without a host that a canary is merged into. */
const PRIMARY_BYTES = 40;
/** The sites, paths, ports and endpoints of a namespace, which then fit in the cache. */
const MAX_ITEMS = 30_000;
/** A read that ends at the limit on bytes counts as this much work. */
const OVERSIZED_STEPS = 20_000_000;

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
  /** Of the Ingresses, classes and Services that the rules were made of. */
  version: string;
  /** Of the EndpointSlices. They change far more often, and the rules do not depend on them. */
  slicesVersion: string;
  /** Estimated memory of the paths' and annotations' text. */
  textBytes: number;
  /** Set if the namespace exceeds a limit. It then has no rules. */
  refusal?: Page;
}

type Planned = Omit<NamespaceRoutes, 'uid' | 'pods'>;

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

/** All namespaces, by their hash. */
type Namespaces = Map<string, string[]>;

const portsIn = (services: Services): ServicePort[] => [...services.values()].flatMap(({ ports }) => ports);

function itemsIn({ services, paths, sites }: Planned): number {
  const endpoints = sum(portsIn(services).map((port) => 1 + port.endpoints.length));
  return endpoints + sites.size + sum(paths.values().map(({ routes }) => routes.length));
}

function bytesOf(value: NamespaceRoutes | Namespaces | undefined): number {
  if (value === undefined || value instanceof Map) return ITEM_BYTES * (value?.size ?? 0);
  const hostPorts = sum(value.pods.values().map((pod) => pod.hostPorts?.length ?? 0));
  const others = value.pods.size + value.canaries.size + value.redirectHosts.size;
  return ITEM_BYTES * (itemsIn(value) + others) + 8 * hostPorts + value.textBytes;
}

/** An entry that the cache refused would be read for every request. */
const cache = new BudgetedCache<string, { last: NamespaceRoutes | Namespaces | undefined }>(CACHE_BYTES, ({ last }) =>
  Math.min(CACHE_BYTES, ENTRY_BYTES + bytesOf(last)),
);

const refused = (namespace: string, refusal: Page): NamespaceRoutes => ({
  ...emptyRules(),
  namespace,
  uid: undefined,
  hasSeveralNames: false,
  named: [],
  services: new Map(),
  pods: new Map(),
  version: '',
  slicesVersion: '',
  textBytes: 0,
  refusal,
});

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
    if (found.length === 1 && found[0]!.site.isClaimed === false) return found[0];
    const freshness = found.length > 0 ? undefined : 'fresh';
    const all = await this.#recent<Namespaces>('', (previous) => this.#readNamespaces(previous), freshness);
    const namespaces = all.get(hash) ?? [];
    const [first, ...others] = await this.#findIn(namespaces, label, freshness);
    // Only the hash ties a claim to its namespace, and anyone can find a name with another's hash.
    if (others.length > 0 || (first?.site.isClaimed && namespaces.length > 1)) throw ambiguousName();
    return first;
  }

  async of(namespace: string, freshness?: 'fresh'): Promise<NamespaceRoutes> {
    const budget = new Budget(this.#deps.config, `namespace/${namespace}`);
    budget.requireNoDebt();
    return this.#recent(namespace, (previous) => this.#readRoutes(namespace, previous, budget), freshness);
  }

  async isSimulatedNode(name: string): Promise<boolean> {
    const node = await this.#get(`/registry/minions/${name}`);
    return node !== undefined && isSimulated(node);
  }

  /** The sites whose name is derived, or else those that claim it. One namespace's limits do not hide another's site. */
  async #findIn(namespaces: string[], label: string, freshness?: 'fresh'): Promise<Found[]> {
    const [found, refusals] = [[] as Found[], [] as Page[]];
    for (const namespace of namespaces) {
      const routes = await this.of(namespace, freshness).catch((error: unknown) => {
        if (error instanceof Page) return refused(namespace, error);
        throw error;
      });
      const site = routes.sites.get(label);
      if (site !== undefined) found.push({ routes, site });
      if (routes.refusal !== undefined) refusals.push(routes.refusal);
    }
    const derived = found.filter(({ site }) => !site.isClaimed);
    if (derived.length === 0 && refusals.length > 0) throw refusals[0];
    return derived.length > 0 ? derived : found;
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

  async #readNamespaces(previous: Namespaces | undefined): Promise<Namespaces> {
    const hashes = new Map(
      [...(previous ?? [])].flatMap(([hash, names]) => names.map((name) => [name, hash] as const)),
    );
    const names = await Array.fromAsync(this.#records(NAMESPACES, { keysOnly: true }), ({ key }) =>
      key.slice(NAMESPACES.length),
    );
    return Map.groupBy(names, (name) => hashes.get(name) ?? namespaceHashOf(originalUidOf(this.#deps.config), name));
  }

  async #readRoutes(
    namespace: string,
    previous: NamespaceRoutes | undefined,
    budget: Budget,
  ): Promise<NamespaceRoutes> {
    const holder = new RecordHolder(budget);
    try {
      const [planned, uid, revisions] = await Promise.all([
        this.#readPlanned(namespace, previous, holder, budget),
        this.#uidOf(namespace),
        previous?.pods.size ? this.#podRevisions(namespace) : undefined,
      ]);
      if (itemsIn(planned) > MAX_ITEMS) throw new TooLarge();
      const unchanged = [...(previous?.pods ?? [])].filter(([name, { revision }]) => revisions?.get(name) === revision);
      return { ...planned, uid, pods: await this.#readPods(namespace, planned.services, new Map(unchanged)) };
    } catch (error) {
      if (!(error instanceof TooLarge)) throw error;
      budget.compute(
        newMeter(),
        () => spend(OVERSIZED_STEPS),
        () => error,
      );
      return refused(namespace, error);
    } finally {
      holder.release();
    }
  }

  /** The Services of the previous read are read beside the rules, so that all lists share one call. */
  async #readPlanned(
    namespace: string,
    previous: NamespaceRoutes | undefined,
    holder: RecordHolder,
    budget: Budget,
  ): Promise<Planned> {
    const expected = new Set(previous?.named);
    const [records, classes, early] = await Promise.all([
      holder.collect(this.#records(`${INGRESSES}${namespace}/`)),
      holder.collect(this.#records('/registry/ingressclasses/')),
      this.#readServices(namespace, [...expected], holder),
    ]);
    const versionWith = (read: StoredRecord[]): string => versionOf([records, classes, read].flat());
    const meter = newMeter();
    const compute = <T>(work: () => T): T => budget.compute(meter, work, () => new TooLarge());
    const summarize = (services: StoredRecord[], slices: StoredRecord[]): Services =>
      servicesOf(services, slices, this.#deps.config.serviceClusterIPRange);
    if (previous?.refusal === undefined && previous?.version === versionWith(early[0])) {
      const slicesVersion = versionOf(early[1]);
      if (previous.slicesVersion === slicesVersion) return previous;
      return { ...previous, slicesVersion, services: compute(() => summarize(...early)) };
    }
    // Decoded objects are not held while the Services are read.
    const named = compute(() => [...new Set(servedIngresses(records, classes).flatMap(serviceNamesOf))]);
    const late = await this.#readServices(
      namespace,
      named.filter((name) => !expected.has(name)),
      holder,
    );
    const [services, slices] = [
      [...early[0], ...late[0]],
      [...early[1], ...late[1]],
    ];
    const planned = compute(() => {
      const summaries = summarize(services, slices);
      return { ...this.#plan(servedIngresses(records, classes), summaries), services: summaries };
    });
    return { ...planned, namespace, named, version: versionWith(services), slicesVersion: versionOf(slices) };
  }

  #plan(ingresses: KubeObject[], services: Services): Rules & Pick<Planned, 'hasSeveralNames' | 'textBytes'> {
    const meter = newPatternMeter();
    const steps = meter.steps;
    const plans = new Map(ingresses.map((one) => [one.metadata.name!, planIngress(one, services, meter)]));
    const { canaries, outcomes } = mergeCanaries(plans);
    const rules = { ...emptyRules(), canaries };
    let textBytes = PRIMARY_BYTES * sum(outcomes.values().map(({ hostless }) => hostless?.size ?? 0));
    for (const one of ingresses) {
      const plan = plans.get(one.metadata.name!)!;
      addIngress(rules, originalUidOf(this.#deps.config), one, plan, outcomes.get(one.metadata.name!));
      textBytes += JSON.stringify(plan.options).length + sum(plan.routes.map(({ path }) => path.length));
    }
    spend(steps - Math.max(0, meter.steps));
    return { ...rules, textBytes, hasSeveralNames: sum(rules.labels.values().map(({ size }) => size)) > 1 };
  }

  /** As a list of one key, which shares the call of the others. */
  async #uidOf(namespace: string): Promise<string | undefined> {
    const [record] = await Array.fromAsync(this.#records(NAMESPACES + namespace));
    return record && decodeStored(record).metadata.uid;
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

  /** The Services and their EndpointSlices. */
  async #readServices(
    namespace: string,
    values: string[],
    holder: RecordHolder,
  ): Promise<[StoredRecord[], StoredRecord[]]> {
    if (values.length === 0) return [[], []];
    const selector: ListRequest['selector'] = { labels: [{ op: 'in', key: SERVICE_LABEL, values }], fields: [] };
    return Promise.all([
      holder.collect(this.#records(`/registry/services/specs/${namespace}/`, { selector: namedAs(values) })),
      holder.collect(this.#records(`/registry/endpointslices/${namespace}/`, { selector })),
    ]);
  }

  #records(prefix: string, options: Pick<ListRequest, 'keysOnly' | 'selector'> = {}): AsyncIterable<StoredRecord> {
    const request: ListRequest = { prefix, limit: 0, consistency: { type: 'linearizable' }, ...options };
    return recordsOf(this.#deps.keyspace(), request, { snapshot: false });
  }

  async #get(key: string): Promise<KubeObject | undefined> {
    const [record] = (await this.#deps.keyspace().get([key], { type: 'linearizable' })).records;
    return record && decodeStored(record);
  }
}
