/** What an isolate knows of a cluster's routes. All reads are passive, so visitors never wake the replicas. */

import { decodeStored } from '../../machinery/codec/stored.ts';
import { isSimulated } from '../../machinery/meta/simulation.ts';
import type { Keyspace, Revision } from '../../protocol/storage/keyspace.ts';
import { sum } from '../../util/counts.ts';
import { newMeter, spend } from '../../util/work-meter.ts';
import type { Config } from '../config/index.ts';
import { namespaceHashIn, namespaceHashOf } from '../config/ingress-names.ts';
import { originalUidOf } from '../config/original-uid.ts';
import { RecentValue } from '../tenants/recent-value.ts';
import { Budget } from './budgets.ts';
import { type GatewayKinds, NO_KINDS } from './gateway/kinds.ts';
import { ambiguousName, Page } from './page.ts';
import { type Pods, readPods, unchangedPods } from './pods.ts';
import { type Listing, RecordReader, TooLarge } from './route-records.ts';
import { emptyRules, type Site } from './rules.ts';
import { readServices, SLICES } from './service-records.ts';
import { ITEM_BYTES, type ServicePort, type Services } from './services.ts';
import { readTable, type Table } from './table.ts';
import { TableCache } from './table-cache.ts';
import { bytesOfPods, bytesOfTable } from './table-size.ts';

const NAMESPACES = '/registry/namespaces/';
const ENTRY_BYTES = 2_000;
/** As for a `RecentValue`. */
const MAX_AGE_MS = 2_000;
/** The sites, paths, ports and endpoints of a namespace. */
const MAX_ITEMS = 30_000;
/** A read that ends at the limit on bytes counts as this much work. */
const OVERSIZED_STEPS = 20_000_000;

interface Planned extends Table {
  /** Of the namespace. */
  uid: string | undefined;
  /** What the rules were made of. */
  sources: Listing[];
  /** The EndpointSlices change far more often, and the rules do not depend on them. */
  slices: Listing[];
  /** Of the custom resources that were read. */
  kindsVersion: string;
}

export interface NamespaceRoutes extends Planned, Pods {
  /** Set if the namespace exceeds a limit. It then has no rules. */
  refusal?: Page;
}

export interface Found {
  routes: NamespaceRoutes;
  site: Site;
}

export interface RouteDeps {
  config: Config;
  /** Passive. */
  keyspace(): Keyspace;
  /** As of a policy revision or later. */
  kinds?(revision: Revision): Promise<GatewayKinds>;
  keep(work: Promise<unknown>): void;
}

/** All namespaces, by their hash. */
type Namespaces = Map<string, string[]>;

const portsIn = (services: Services): ServicePort[] => [...services.values()].flatMap(({ ports }) => ports);

function routeCountOf(table: Table): number {
  const hosts = [table, ...table.listeners].flatMap(({ paths }) => [...paths.values()]);
  return sum(hosts.map(({ routes }) => routes.length));
}

function itemsIn(table: Table): number {
  const endpoints = sum(portsIn(table.services).map((port) => 1 + port.endpoints.length));
  return endpoints + table.sites.size + routeCountOf(table);
}

/** When each table was last found to be current. */
const readAt = new WeakMap<object, number>();
const sizes = new WeakMap<NamespaceRoutes, number>();

function bytesOf(value: NamespaceRoutes | Namespaces | undefined): number {
  if (value === undefined || value instanceof Map) return ITEM_BYTES * (value?.size ?? 0);
  if (!sizes.has(value)) sizes.set(value, estimateOf(value));
  return sizes.get(value)!;
}

const estimateOf = (value: NamespaceRoutes): number =>
  bytesOfTable(value) + bytesOfPods(value) + ITEM_BYTES * (value.sources.length + value.slices.length);

const isOfSlices = ({ query }: Listing): boolean => query.prefix.startsWith(SLICES);

const cache = new TableCache<{ last: NamespaceRoutes | Namespaces | undefined }>(
  ({ last }) => ENTRY_BYTES + bytesOf(last),
);

const refused = (namespace: string, refusal: Page): NamespaceRoutes => ({
  ...emptyRules(),
  namespace,
  uid: undefined,
  hasSeveralNames: false,
  named: [],
  services: new Map(),
  pods: new Map(),
  podsReadAt: new Map(),
  sources: [],
  slices: [],
  kindsVersion: '',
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
    // Continuous writes to a large table cause debt. That delays the next read, and rejects visits only once it is due.
    const last = budget.isInDebt && !freshness && cache.get(this.#keyOf(namespace))?.last;
    if (last && Math.abs(Date.now() - (readAt.get(last) ?? 0)) < MAX_AGE_MS) return last as NamespaceRoutes;
    budget.requireNoDebt();
    const read = async (previous: NamespaceRoutes | undefined): Promise<NamespaceRoutes> => {
      const routes = await this.#readRoutes(namespace, previous, budget);
      if (routes.refusal === undefined) readAt.set(routes, Date.now());
      return routes;
    };
    return this.#recent(namespace, read, freshness);
  }

  async isSimulatedNode(name: string): Promise<boolean> {
    const { records } = await this.#deps.keyspace().get([`/registry/minions/${name}`], { type: 'linearizable' });
    return records[0] !== undefined && isSimulated(decodeStored(records[0]));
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
    const names: string[] = [];
    await new RecordReader(this.#deps.keyspace()).scan({ prefix: NAMESPACES, keysOnly: true }, ({ key }) =>
      names.push(key.slice(NAMESPACES.length)),
    );
    return Map.groupBy(names, (name) => hashes.get(name) ?? namespaceHashOf(originalUidOf(this.#deps.config), name));
  }

  async #readRoutes(
    namespace: string,
    previous: NamespaceRoutes | undefined,
    budget: Budget,
  ): Promise<NamespaceRoutes> {
    const reader = new RecordReader(this.#deps.keyspace(), { budget });
    try {
      const known = previous?.refusal === undefined ? previous : undefined;
      // These share one call, which is all that a refresh takes unless something has changed.
      const [isPlanned, hasSameSlices, remaining] = await Promise.all([
        known && reader.isCurrent(known.sources),
        known && reader.isCurrent(known.slices),
        known && unchangedPods(reader, known),
      ]);
      const kinds = await this.#kinds(reader);
      const isKept = isPlanned && known!.kindsVersion === kinds.version;
      if (isKept && hasSameSlices && remaining === undefined) return known!;
      const planned = !isKept
        ? await this.#plan(reader, namespace, kinds)
        : hasSameSlices
          ? known!
          : await this.#withEndpoints(reader, known!);
      if (itemsIn(planned) > MAX_ITEMS) throw new TooLarge();
      const names = portsIn(planned.services).flatMap(({ endpoints }) => endpoints.map(({ pod }) => pod));
      return { ...planned, ...(await readPods(reader, namespace, new Set(names), remaining ?? known)) };
    } catch (error) {
      if (!(error instanceof TooLarge)) throw error;
      budget.compute(
        newMeter(),
        () => spend(OVERSIZED_STEPS),
        () => error,
      );
      return refused(namespace, error);
    } finally {
      reader.release();
    }
  }

  async #kinds({ policyRevision }: RecordReader): Promise<GatewayKinds> {
    return (await this.#deps.kinds?.(policyRevision)) ?? NO_KINDS;
  }

  /** The responses may show that the isolate did not know a new kind of policy yet. It then reads again. */
  async #plan(reader: RecordReader, namespace: string, kinds: GatewayKinds, isRepeat = false): Promise<Planned> {
    const [{ table }, [record]] = await Promise.all([
      readTable(reader, this.#deps.config, kinds, namespace),
      // As a list of one key, which shares the call of the others.
      reader.list({ prefix: NAMESPACES + namespace }),
    ]);
    const latest = await this.#kinds(reader);
    if (latest.version !== kinds.version && !isRepeat) return this.#plan(reader.restarted(), namespace, latest, true);
    const { slices = [], sources = [] } = Object.groupBy(reader.listings, (one) =>
      isOfSlices(one) ? 'slices' : 'sources',
    );
    return { ...table, uid: record && decodeStored(record).metadata.uid, sources, slices, kindsVersion: kinds.version };
  }

  async #withEndpoints(reader: RecordReader, known: Planned): Promise<Planned> {
    const serviceRange = this.#deps.config.serviceClusterIPRange;
    const services = await readServices(reader, { home: known.namespace, names: known.named, serviceRange });
    return { ...known, services, slices: reader.listings.filter(isOfSlices) };
  }
}
