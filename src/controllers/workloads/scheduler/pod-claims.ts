/** Whether a pod's ResourceClaims and extended resources can be served on a node, and with which devices. */
import { resourceClaimNames } from '../../../apiserver/authz/node-relations.ts';
import { MAX_CLAIM_CONSUMERS } from '../../../machinery/api/claim-limits.ts';
import { claimNameOf } from '../../../machinery/api/extended-resource-claims.ts';
import { isEnabled } from '../../../machinery/api/features.ts';
import { at, objects } from '../../../machinery/api/fields.ts';
import { deepEqual, type JsonObject } from '../../../machinery/api/object.ts';
import { formatTime } from '../../../machinery/api/time.ts';
import { parseTree, stringifyJson } from '../../../machinery/codec/json/json.ts';
import { quote } from '../../../machinery/status/status.ts';
import { sum } from '../../../util/counts.ts';
import { firstByKey } from '../../../util/lists.ts';
import { filterSliced, type Sliced } from '../../runtime/step-meter.ts';
import { allocationOf } from '../devices/allocation.ts';
import type { Selection } from '../devices/candidates.ts';
import { extendedClaimOf } from '../devices/extended-resources.ts';
import type { Claim } from '../devices/objects.ts';
import { AllocationError, type Alternative } from '../devices/requests.ts';
import { Search, type Solution } from '../devices/search.ts';
import { matchesNodeSelector } from '../placement.ts';
import type { Demand, DeviceState, Outcome, PlannedAllocation } from './device-state.ts';
import { unresolvable } from './snapshot.ts';
import type { DeviceFilter, Node, PendingPod, Rejection } from './summaries.ts';

/** About 1 s for all nodes. Each gets half of what is left, so that one hard node does not rule out the others. */
const MAX_SEARCH_STEPS = 100_000_000;
const MIN_STEPS_PER_NODE = 200_000;
const MAX_ALTERNATIVES = 8;
/** Upstream's `bindingTimeout`. */
const BINDING_TIMEOUT_MS = 600_000;

const REJECTIONS = {
  none: unresolvable('cannot allocate all claims'),
  invalid: unresolvable('invalid resource pools were encountered'),
  exceeded: unresolvable('timed out trying to allocate devices (the search reached its limit of steps)'),
  unavailable: unresolvable('resourceclaim not available on the node'),
  outdated: unresolvable('cannot schedule extended resource claim'),
};

/** The writes that give a pod its devices. */
export interface ClaimPlan {
  /** The claims that are not reserved for the pod yet, each with its allocation. */
  reservations: { claim: Claim; planned: PlannedAllocation | undefined }[];
  /** For the pod's status. The name is unknown if the claim is still to be created. Null clears an earlier attempt's. */
  extended?: { requestMappings: JsonObject[]; resourceClaimName: string | undefined } | null;
  awaitsConditions: boolean;
}

/** The claims on one node. They differ by the extended resources that the node provides itself. */
interface Variant {
  claims: Claim[];
  unallocated: Claim[];
  demand: Demand;
  requestMappings?: JsonObject[];
}

/** Undefined while one is missing, is being deleted, or was made for another pod. As upstream, the pod then waits silently. */
export function claimsOfPod(state: DeviceState, { object, shape, uid }: PendingPod): Claim[] | undefined {
  const entries = objects(shape.spec.resourceClaims);
  if (entries.length === 0) return [];
  const generated = firstByKey(objects(at(object, 'status', 'resourceClaimStatuses')), ({ name }) => name);
  const claims = new Set<Claim>();
  for (const [i, name] of [...resourceClaimNames({ ...object, spec: shape.spec })].entries()) {
    const isGenerated = entries[i]!.resourceClaimName === undefined;
    // A status without a claim says that none is needed.
    if (name === '' && generated.has(entries[i]!.name)) continue;
    const claim = state.claim(shape.namespace, name);
    if (claim === undefined || claim.isDeleting || (isGenerated && claim.owner !== uid)) return undefined;
    claims.add(claim);
  }
  return [...claims];
}

const deadlineOf = ({ allocation }: Claim): number =>
  allocation?.binding === 'pending' ? (allocation.allocatedAt ?? Infinity) + BINDING_TIMEOUT_MS : Infinity;

/** Why the claim's devices will not become ready. */
export function bindingFailure(claim: Claim, now: number): string | undefined {
  const [binding, { name }] = [claim.allocation?.binding, claim.object.metadata];
  if (typeof binding === 'object')
    return `device binding failed: claim=${name}, reason=${binding.reason}, message=${quote(binding.message)}`;
  return deadlineOf(claim) <= now ? `device binding timeout: claim=${name}` : undefined;
}

/** Higher if the devices serve earlier entries of the prioritized lists. */
function scoreOf(selections: readonly Selection[]): number {
  const chosen = new Set(selections.map(({ alternative }) => alternative));
  return sum(chosen.values().map(({ rank = MAX_ALTERNATIVES }) => MAX_ALTERNATIVES - rank));
}

/** Valid until the next pod is placed. */
export class PodClaims implements DeviceFilter {
  /** Set by {@link obstacle}. */
  hasPreferences = false;
  readonly resources: ReadonlySet<string>;
  readonly #state: DeviceState;
  readonly #pod: PendingPod;
  readonly #claims: readonly Claim[];
  readonly #extended: Claim | undefined;
  readonly #variants = new Map<string, Variant | undefined>();
  readonly #unavailable = new Set<Claim>();
  #stepsLeft = MAX_SEARCH_STEPS;

  private constructor(state: DeviceState, pod: PendingPod, claims: readonly Claim[], resources: readonly string[]) {
    [this.#state, this.#pod, this.#claims, this.resources] = [state, pod, claims, new Set(resources)];
    this.#extended = state.extendedClaimOf(pod);
  }

  /** Undefined if the pod needs no device. It must have all its {@link claimsOfPod}. */
  static of(state: DeviceState | undefined, pod: PendingPod): PodClaims | undefined {
    if (state === undefined) return undefined;
    const claims = claimsOfPod(state, pod)!;
    const resources = [...(pod.shape.extended?.keys() ?? [])].filter((name) => state.extendedClasses.has(name));
    const needsDevices = claims.length + resources.length > 0 || claimNameOf(pod.object) !== '';
    return needsDevices ? new PodClaims(state, pod, claims, resources) : undefined;
  }

  /** Pods of one shape that have the same text fit the same nodes. */
  get kind(): string {
    const all = this.#extended === undefined ? this.#claims : [...this.#claims, this.#extended];
    const kindOf = ({ allocation, isExtended, spec, object, consumers }: Claim): string =>
      allocation || isExtended ? `${object.metadata.uid} ${consumers.includes(this.#pod.uid)}` : spec;
    return all.map(kindOf).join('\n');
  }

  /** Why the claims rule out every node. */
  *obstacle(): Sliced<string | undefined> {
    const { classes, features } = this.#state.catalog;
    if (
      this.#claims.some(
        ({ consumers }) => consumers.length >= MAX_CLAIM_CONSUMERS && !consumers.includes(this.#pod.uid),
      )
    )
      return 'resourceclaim in use';
    const unallocated = this.#claims.filter(({ allocation }) => allocation === undefined);
    const { requests } = yield* this.#state.demandOf(unallocated.map(({ spec }) => spec));
    const disabled = ({ rank, capacity }: Alternative): string | false =>
      (rank !== undefined && !isEnabled(features, 'DRAPrioritizedList') && 'subrequests, but the DRAPrioritizedList') ||
      (capacity !== undefined &&
        !isEnabled(features, 'DRAConsumableCapacity') &&
        'capacity requests, but the DRAConsumableCapacity');
    for (const one of requests.flat()) {
      yield 20;
      this.hasPreferences ||= one.rank !== undefined;
      const claim = this.#nameOf(unallocated[one.claim]!);
      if (disabled(one))
        return `resource claim ${claim}, request ${one.request}: has ${disabled(one)} feature is disabled`;
      if (!classes.has(one.className)) return `request ${one.name}: device class ${one.className} does not exist`;
    }
    return undefined;
  }

  /** Throws an {@link AllocationError}. */
  *rejectionOn(node: Node): Sliced<Rejection | undefined> {
    const variant = yield* this.#variantFor(node);
    if (variant === undefined) return REJECTIONS.outdated;
    const outcome = yield* this.#outcomeOn(variant, node);
    if (typeof outcome === 'string') return REJECTIONS[outcome];
    if (variant.unallocated.length === variant.claims.length) return undefined;
    const unavailable = yield* filterSliced(variant.claims, (claim) => !this.#isAvailable(claim, node));
    for (const claim of unavailable) this.#unavailable.add(claim);
    return unavailable.length > 0 ? REJECTIONS.unavailable : undefined;
  }

  /** For a node that fits. */
  *scoreOn(node: Node): Sliced<number> {
    return (yield* this.#outcomeOn((yield* this.#variantFor(node))!, node)) as number;
  }

  /** Once no node has fitted: a claim whose release by this pod could change that. */
  get releasable(): Claim | undefined {
    const isOwn = (claim: Claim): boolean =>
      (claim.consumers.length === 0 || claim.consumers.includes(this.#pod.uid)) && !this.#state.plannedFor(claim);
    return this.#unavailable.values().find(isOwn) ?? this.#extended;
  }

  /** Takes the devices on a node that fits. */
  *assume(node: Node): Sliced<ClaimPlan> {
    const [state, { uid, object }] = [this.#state, this.#pod];
    const variant = (yield* this.#variantFor(node))!;
    const { claims, unallocated, demand, requestMappings } = variant;
    // Only outcomes are cached, since the devices of every node would take too much memory.
    const selections = (yield* this.#search(variant, node, Infinity)) as readonly Selection[];
    const byClaim = Map.groupBy(selections, ({ alternative }) => alternative.claim);
    const indexes = new Map(unallocated.map((claim, index) => [claim, index]));
    const plan: ClaimPlan = { reservations: [], awaitsConditions: false };
    for (let claim of claims) {
      yield 2_000 + 8 * claim.spec.length;
      const index = indexes.get(claim);
      let planned = state.plannedFor(claim);
      if (index !== undefined) {
        const [spec, timestamp] = [demand.specs[index]!, formatTime(new Date(state.now))];
        const allocation = allocationOf(state.catalog, spec, byClaim.get(index) ?? [], node.name, timestamp);
        planned = { claim, allocation, fence: state.fence };
        claim = state.assume(planned);
      }
      plan.awaitsConditions ||= claim.allocation!.binding === 'pending' && this.#checksConditions;
      if (this.#checksConditions) state.nextDeadline = Math.min(state.nextDeadline, deadlineOf(claim));
      if (claim.consumers.includes(uid)) continue;
      plan.reservations.push({ claim, planned });
      state.reserve(claim, uid);
    }
    const resourceClaimName = this.#extended?.object.metadata.name;
    if (requestMappings !== undefined && resourceClaimName !== claimNameOf(object))
      plan.extended = { requestMappings, resourceClaimName };
    // In 1.37 the API keeps the field, as it does for kube-scheduler.
    if (requestMappings === undefined && claimNameOf(object) !== '') plan.extended = null;
    return plan;
  }

  get #checksConditions(): boolean {
    return isEnabled(this.#state.catalog.features, 'DRADeviceBindingConditions');
  }

  #nameOf({ object }: Claim): string {
    return `${this.#pod.shape.namespace}/${object.metadata.name ?? '<extended-resources>'}`;
  }

  #isAvailable(claim: Claim, node: Node): boolean {
    const { allocation } = claim;
    if (allocation === undefined) return true;
    const hasFailed = bindingFailure(claim, this.#state.now) !== undefined;
    return matchesNodeSelector(allocation.nodeSelector, node.object) && !(hasFailed && this.#checksConditions);
  }

  /** Undefined if the pod has a claim for extended resources from an earlier attempt, and this node needs another. */
  *#variantFor({ allocatable }: Node): Sliced<Variant | undefined> {
    yield 10 * this.resources.size;
    const resources = [...this.resources].filter((name) => !allocatable.get(name));
    const key = resources.join();
    if (!this.#variants.has(key)) this.#variants.set(key, yield* this.#variantWith(resources));
    return this.#variants.get(key);
  }

  *#variantWith(resources: readonly string[]): Sliced<Variant | undefined> {
    const [{ shape, uid }, stored] = [this.#pod, this.#extended];
    yield shape.bytes;
    const wanted =
      resources.length > 0 ? extendedClaimOf(shape.extended!, resources, this.#state.extendedClasses) : undefined;
    if (stored !== undefined && !deepEqual(parseTree(stored.spec), wanted?.spec)) return undefined;
    const fresh: Claim | undefined = wanted && {
      object: { metadata: { namespace: shape.namespace } },
      isDeleting: false,
      owner: uid,
      isExtended: true,
      spec: stringifyJson(wanted.spec),
      allocation: undefined,
      consumers: [],
    };
    const claims = fresh === undefined ? [...this.#claims] : [...this.#claims, stored ?? fresh];
    const unallocated = claims.filter(({ allocation }) => allocation === undefined);
    const demand = yield* this.#state.demandOf(unallocated.map(({ spec }) => spec));
    return { claims, unallocated, demand, ...(wanted && { requestMappings: wanted.requestMappings }) };
  }

  *#outcomeOn(variant: Variant, node: Node): Sliced<Outcome> {
    const [{ demand }, { pools, catalog, stopped }] = [variant, this.#state];
    if (demand.requests.length === 0) return 0;
    const parts = yield* pools.reachedBy(node.object);
    yield 10 + 5 * parts.length;
    const [known, version] = [demand.outcomes.get(parts), catalog.usage.versionOf(parts)];
    if (known?.version === version) return known.outcome;
    const limit = Math.max(MIN_STEPS_PER_NODE, this.#stepsLeft / 2);
    const solution = stopped.has(demand.id, node.name) ? 'exceeded' : yield* this.#search(variant, node, limit);
    if (solution === 'exceeded') stopped.add(demand.id, node.name);
    const outcome = typeof solution === 'string' ? solution : scoreOf(solution);
    demand.outcomes.set(parts, { version, outcome });
    return outcome;
  }

  *#search({ demand, unallocated }: Variant, node: Node, limit: number): Sliced<Solution> {
    const search = new Search(this.#state.catalog, demand.requests, yield* this.#state.pools.reachedBy(node.object));
    try {
      return yield* search.run(limit);
    } catch (error) {
      if (!(error instanceof AllocationError) || error.claim === undefined) throw error;
      throw new AllocationError(`claim ${this.#nameOf(unallocated[error.claim]!)}${error.message}`);
    } finally {
      this.#stepsLeft -= search.steps;
    }
  }
}
