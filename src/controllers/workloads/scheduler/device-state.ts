import { claimNameOf } from '../../../machinery/api/extended-resource-claims.ts';
import type { Features } from '../../../machinery/api/features.ts';
import { size } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { parseTree } from '../../../machinery/codec/json/json.ts';
import type { Revision } from '../../../protocol/storage/keyspace.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import type { Sliced } from '../../runtime/step-meter.ts';
import { Catalog } from '../devices/candidates.ts';
import { classesByResource } from '../devices/extended-resources.ts';
import {
  type Claim,
  claimKey,
  readClaims,
  readClasses,
  readSlices,
  readTaintRules,
  summarizeAllocation,
} from '../devices/objects.ts';
import { type PoolPart, Pools } from '../devices/pools.ts';
import { type Request, requestsOf } from '../devices/requests.ts';
import type { Solution } from '../devices/search.ts';
import { ruleFinder } from '../devices/taints.ts';
import { Usage } from '../devices/usage.ts';
import { fingerprint } from '../uptime.ts';
import { StoppedSearches } from './stopped-searches.ts';
import type { PendingPod } from './summaries.ts';

/** Each holds a result for every node. */
const MAX_DEMANDS = 16;

/** An allocation that is not stored yet. The first of its pods to be written stores it, and the others wait for that. */
export interface PlannedAllocation {
  /** As it was before. A new claim for extended resources has no name. */
  claim: Claim;
  allocation: JsonObject;
  fence: Revision;
  stored?: Promise<KubeObject>;
}

/** The score of a solution, or why there is none. */
export type Outcome = number | Extract<Solution, string>;

/** The unallocated claims of a pod. Pods whose claims have the same specs share one. */
export interface Demand {
  id: string;
  /** The `spec.devices` of each claim. */
  specs: JsonObject[];
  requests: Request[];
  /** By the devices that a node reaches. Valid while `Usage.versionOf` those stays the same. */
  outcomes: Map<readonly PoolPart[], { version: number; outcome: Outcome }>;
}

interface Stored {
  classes: ReadonlyMap<string, KubeObject>;
  extendedClasses: ReadonlyMap<string, string>;
  claims: ReadonlyMap<string, Claim>;
  slices: readonly KubeObject[];
  rules: readonly KubeObject[];
  fence: Revision;
  stopped: StoppedSearches;
}

const storageKey = ({ object: { metadata } }: Claim): string => claimKey(metadata.namespace!, metadata.name);

const versionOf = (objects: readonly KubeObject[]): string =>
  fingerprint(objects.map(({ metadata }) => metadata.resourceVersion));

/** Of a claim for extended resources. */
const ownerKey = ({ object, owner }: Claim): string => `${object.metadata.namespace}/${owner}`;

export class DeviceState {
  readonly catalog: Catalog;
  readonly pools: Pools;
  /** The class that provides each extended resource. */
  readonly extendedClasses: ReadonlyMap<string, string>;
  readonly now: number;
  /** When the first pod that waits for binding conditions gives up. */
  nextDeadline: number = Infinity;
  readonly #stored: Stored;
  /** By storage key. They replace the stored ones. */
  readonly #changed = new Map<string, Claim>();
  readonly #planned = new Map<string, PlannedAllocation>();
  /** By the namespace and uid of their pod. */
  readonly #extended = new Map<string, Claim>();
  readonly #demands = new Map<string, Demand>();
  #inventoryVersion: string | undefined;

  private constructor(stored: Stored, pools: Pools, features: Features, now: number) {
    [this.#stored, this.pools, this.now] = [stored, pools, now];
    this.catalog = new Catalog(features, stored.classes, ruleFinder(stored.rules), new Usage());
    this.extendedClasses = stored.extendedClasses;
  }

  /** `writing` are the allocations that earlier runs have begun. */
  static *of(
    stored: Stored,
    writing: Iterable<PlannedAllocation>,
    features: Features,
    now: number,
  ): Sliced<DeviceState> {
    const state = new DeviceState(stored, yield* Pools.of(stored.slices, features), features, now);
    for (const claim of stored.claims.values()) {
      yield 40 * (claim.allocation?.results.length ?? 0);
      state.catalog.usage.add(claim.allocation?.results ?? []);
      if (claim.isExtended && !claim.isDeleting) state.#extended.set(ownerKey(claim), claim);
    }
    for (const planned of writing) {
      yield 100;
      const { claim } = planned;
      const current = claim.isExtended ? state.#extended.get(ownerKey(claim)) : stored.claims.get(storageKey(claim));
      if (current?.allocation === undefined) state.assume(planned);
    }
    return state;
  }

  get fence(): Revision {
    return this.#stored.fence;
  }

  /** Changes with the classes and slices. */
  get inventoryVersion(): string {
    this.#inventoryVersion ??= versionOf([...this.#stored.classes.values(), ...this.#stored.slices]);
    return this.#inventoryVersion;
  }

  get stopped(): StoppedSearches {
    return this.#stored.stopped;
  }

  /** When time alone changes what becomes of a pod. */
  get nextRetry(): number {
    return Math.min(this.nextDeadline, this.stopped.nextRetry);
  }

  claim(namespace: string, name: string): Claim | undefined {
    const key = claimKey(namespace, name);
    return this.#changed.get(key) ?? this.#stored.claims.get(key);
  }

  extendedClaimOf({ shape, uid }: PendingPod): Claim | undefined {
    return this.#extended.get(`${shape.namespace}/${uid}`);
  }

  plannedFor(claim: Claim): PlannedAllocation | undefined {
    return this.#planned.get(storageKey(claim));
  }

  /** Returns the claim with the allocation. */
  assume(planned: PlannedAllocation): Claim {
    const claim = { ...planned.claim, allocation: summarizeAllocation(planned.allocation) };
    this.catalog.usage.add(claim.allocation.results);
    if (claim.isExtended) return claim;
    this.#planned.set(storageKey(claim), planned);
    this.#changed.set(storageKey(claim), claim);
    return claim;
  }

  reserve(claim: Claim, podUid: string): void {
    if (!claim.isExtended) this.#changed.set(storageKey(claim), { ...claim, consumers: [...claim.consumers, podUid] });
  }

  /** `specs` are those of {@link Claim}. */
  *demandOf(specs: readonly string[]): Sliced<Demand> {
    const key = specs.join('\n');
    yield key.length >> 2;
    const known = this.#demands.get(key);
    if (known !== undefined) return known;
    const demand: Demand = { id: fingerprint(key), specs: [], requests: [], outcomes: new Map() };
    for (const [index, json] of specs.entries()) {
      yield 20 * json.length;
      demand.specs.push(parseTree(json) as JsonObject);
      demand.requests.push(...requestsOf(demand.specs[index]!, index));
    }
    if (this.#demands.size >= MAX_DEMANDS) this.#demands.clear();
    this.#demands.set(key, demand);
    return demand;
  }
}

/** Undefined if no pod needs a device. `readFence` is called before the claims are read. */
export async function readDevices(
  cluster: ControllerClient,
  pods: readonly PendingPod[],
  writing: Iterable<PlannedAllocation>,
  readFence: () => Promise<Revision>,
): Promise<DeviceState | undefined> {
  const hasClaims = pods.some(({ shape, object }) => size(shape.spec.resourceClaims) > 0 || claimNameOf(object) !== '');
  const extended = new Set(pods.values().flatMap(({ shape }) => (shape.extended ? [shape.extended] : [])));
  if (!hasClaims && extended.size === 0) return undefined;
  const classes = await readClasses(cluster);
  const extendedClasses = classesByResource(classes.values());
  if (!hasClaims && !extended.values().some((wanted) => wanted.keys().some((name) => extendedClasses.has(name))))
    return undefined;
  const fence = await readFence();
  const [claims, slices, rules] = [await readClaims(cluster), await readSlices(cluster), await readTaintRules(cluster)];
  const stopped = await StoppedSearches.load(cluster, () =>
    versionOf([...classes.values(), ...slices, ...rules, ...claims.values().map(({ object }) => object)]),
  );
  const stored = { classes, extendedClasses, claims, slices, rules, fence, stopped };
  return cluster.meter.run(DeviceState.of(stored, writing, cluster.connection.config, cluster.now));
}
