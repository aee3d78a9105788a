import type { Bindings } from '../../protocol/bindings.ts';
import { linkTo, ownsReplica, type ReplicaLink, slotCount, slotOf, spareId } from '../../protocol/groups/address.ts';
import { compareViews, type Group, isRelated } from '../../protocol/groups/group.ts';
import { forwardingIn } from '../../protocol/groups/join.ts';
import type { Members, MembersRequest } from '../../protocol/groups/members.ts';
import {
  deployedPlacement,
  isSpread,
  type Location,
  locationOf,
  type Placement,
} from '../../protocol/groups/placement.ts';
import { logPlatformError } from '../../protocol/platform-errors.ts';
import { type Revision, ShardAbsentError, type StorageLostError } from '../../protocol/storage/keyspace.ts';
import type { Layout } from '../../protocol/storage/layout.ts';
import type { Keep } from '../../protocol/wire/channel.ts';
import type { ReplicaResponse } from '../../protocol/wire/messages.ts';
import { call, OPERATIONS, type ReplicaOperation, type TypedResponse } from '../../protocol/wire/operations.ts';
import { isolateMemory, type MemoryBudget } from '../../util/memory-budget.ts';
import type { Settlement } from '../../util/settled-elsewhere.ts';
import { bootstrapGroup } from './bootstrap.ts';
import { Contact } from './contact.ts';
import { joinStep } from './join.ts';
import { SharedLink } from './shared-link.ts';
import { impatientLink } from './silence.ts';

/** An isolate's routing state for one shard. */
export interface ShardMemory {
  /** The leader that the last response named; 0 if unknown. */
  leader: number;
  /** A follower that has passed on a call to a leader that this isolate could not reach. */
  relay?: { leader: number; follower: number; at: number } | undefined;
  contact: Contact;
  /** The highest revision in any response. Relaxed reads require it, so this isolate never reads backwards in time. */
  seen: Revision;
  /** The same for the policy revision. */
  policySeen: Revision;
  /** How many ms the log's time is ahead of this isolate's clock. Set when a proposal's id has expired. */
  ahead: number;
  /** Replicas that could not be reached, with the time in ms until which they are asked last. */
  avoid: Map<number, number>;
  /** The members as a replica reported them at log index `asOf`. The configured ones are only a first hint. */
  members: { ids: readonly number[]; asOf: number; group?: Group | undefined } | undefined;
  /** The last search for the group, and what it found to be lost. */
  search?: { at: number; loss?: StorageLostError | undefined };
  /** Overrides the placement that the route was made with. */
  layout?: Layout;
  /** The earliest time for the next `learn`. */
  learnAt: number;
  /** Covers the frames that watches have received and not yet delivered. */
  budget: MemoryBudget;
  /** Connections to replicas, by id. */
  channels: Map<number, SharedLink>;
  /** Measured round trips to replicas in ms, and when to measure again; see `nearest.ts`. */
  roundTrips: Map<number, number>;
  measureAt: number;
  firstMeasurement?: Settlement;
  /** Set until a measurement has first ended for every replica. Before that, a busy replica looks like a far one. */
  isLocating?: boolean;
  /** Time lost in slow calls since they last caused a measurement, when any last began, and how many they caused. */
  slowCalls: { lostMs: number; measuredAt: number; measurements: number };
  /** Set when the nearby follower runs older code; see `nearby.ts`. */
  nearbyPausedUntil: number;
}

const AVOID_MS = 10_000;
/** The minimum interval of `learn`, and the timeout of its calls. */
const LEARN_MS = 2_000;
const LEARN_CALL_MS = 1_000;
/** Replicas whose round trips differ by less share the relaxed reads. */
const JITTER_MS = 5;
/** Counts as the round trip of a replica that was not measured. */
const UNMEASURED_MS = 10_000;

/**
 * Where one shard's replicas are. It is only a hint: replicas reject what they may not serve, so a stale route is safe.
 */
export interface Route {
  readonly tenant: string;
  /** The tenant's name, for messages. */
  readonly cluster?: string | undefined;
  readonly shard: string;
  /** Who votes, as far as known. */
  readonly members: readonly number[];
  readonly memory: ShardMemory;
  readonly placement?: Placement;
  /** Whether all replicas run on one machine. */
  readonly together?: boolean;
  /** Whether the replicas are in more than one location. */
  readonly multiRegion: boolean;
  /** Factor for timeouts: elections and quorum rounds take longer between regions. */
  readonly timeoutScale: number;
  readonly keep?: Keep;
  /** How to reach a member. Throws TypeError when the configuration does not say. */
  link(id: number): ReplicaLink;
  /** Bootstraps the shard if it is new and may be created. False if it did not. Throws ShardAbsentError. */
  join(): Promise<boolean>;
  /** Whether the shard is known to have been created. */
  existed(): Promise<boolean>;
  /**
   * The members in order of preference for a relaxed read: this process's first and recently unreachable ones last.
   * Among equals, the leader comes first if all run on one machine, and otherwise the nearest.
   */
  spread(now: number, random: () => number): number[];
  /** Marks a replica as unreachable for a while. */
  failed(id: number, now: number): void;
  /** Caches a membership, unless a newer one is known. */
  know(members: Pick<Members, 'voters' | 'votersOutgoing' | 'applied' | 'layout' | 'group'>): void;
  /** Refreshes the members, at a limited rate. Call it when a replica is unreachable or is no longer a member. */
  learn(now: number): Promise<void>;
  /** `slotOf` and `spareId` of `protocol/groups/address.ts`. Without slots, every replica is in slot 0. */
  slotOf(id: number): number;
  spare(highest: number, slot: number): number;
}

export interface RouteOptions {
  cluster?: string | undefined;
  /** By default the route shares no state. */
  memory?: ShardMemory;
  /** The runtime's `waitUntil`; with it the calls of all requests share one connection to each replica. */
  keep?: Keep | undefined;
  /** Whether all replicas run on one machine. */
  together?: boolean;
  /** Whether the first call creates a shard that does not exist; true if absent. */
  create?: boolean;
  /** Whether the caller has just found that the shard's creation is not on record. That saves two round trips. */
  isNew?: boolean | undefined;
  /** Whether a shard that it creates stays closed until it has settings. */
  rebuilt?: boolean | undefined;
  /** Whether the shard's creation is on record. Then it is never created again, and empty objects mean lost storage. */
  existed?: (() => Promise<boolean>) | undefined;
  /** Absent: that of the bindings. */
  placement?: Placement;
}

/** Route to a tenant's shard whose first members the configuration lists. */
export function routeTo(
  env: Bindings,
  tenant: string,
  shard: string,
  members: readonly number[],
  {
    cluster,
    memory = newMemory(),
    keep,
    together = false,
    create = true,
    isNew,
    rebuilt,
    existed,
    placement = deployedPlacement(env, tenant),
  }: RouteOptions = {},
): Route {
  const direct = (id: number) => linkTo(env, tenant, shard, id, undefined, locationIn(route, id));
  const link = (id: number): ReplicaLink => {
    if (keep === undefined) return direct(id);
    if (!memory.channels.has(id)) memory.channels.set(id, new SharedLink(() => direct(id), keep));
    return memory.channels.get(id)!;
  };
  const mayCreate = async (): Promise<boolean> => {
    if (await existed?.()) return false;
    if (!create) throw new ShardAbsentError('the shard has not been created');
    return true;
  };
  const route: Route = {
    tenant,
    cluster,
    shard,
    get members() {
      return memory.members?.ids ?? members;
    },
    memory,
    get placement() {
      return memory.layout?.placement ?? placement;
    },
    get multiRegion() {
      return !together && isSpread(route.placement);
    },
    get timeoutScale() {
      return route.multiRegion ? 2 : 1;
    },
    together,
    keep,
    link,
    know({ voters, votersOutgoing, applied, layout, group }) {
      const ids = [...new Set([...voters, ...votersOutgoing])];
      const known = { applied: memory.members?.asOf ?? 0, group: memory.members?.group };
      // A cluster that lost all its storage is bootstrapped again at the same ids, and its log starts over.
      const isBootstrappedAgain = !isRelated(group, known.group) && ids.some((id) => route.members.includes(id));
      if (ids.length === 0 || (compareViews({ applied, group }, known) < 0 && !isBootstrappedAgain)) return;
      if (ids.some((id) => !route.members.includes(id))) memory.measureAt = 0;
      if (ids.join() !== route.members.join()) delete memory.search;
      memory.members = { ids, asOf: applied, group };
      memory.layout = layout ?? memory.layout;
    },
    async learn(now) {
      if (now < memory.learnAt) return;
      memory.learnAt = now + LEARN_MS;
      const all = [...new Set([...route.members, ...members])];
      const reachable = all.filter((id) => (memory.avoid.get(id) ?? 0) <= now);
      const asked = reachable.map((id) => askMembers(route, id, { action: 'show' }, LEARN_CALL_MS));
      for (const response of await Promise.all(asked)) {
        const known = response && (response.members ?? forwardingIn(response));
        if (known !== undefined) route.know({ votersOutgoing: [], ...known });
      }
    },
    slotOf: (id) => (slotCount(env) === 0 ? 0 : slotOf(env, id)),
    spare: (highest, slot) => spareId(env, highest, slot),
    async join() {
      const listed = [...members]; // as they are now: an operator may change the list meanwhile
      const result = await bootstrapGroup(
        listed,
        (id, step) => joinStep(direct(id), { ...step, ...(rebuilt && { rebuilt }), tenant, shard, id }),
        isNew ? 'new' : mayCreate,
      );
      if (result.type === 'lost')
        logPlatformError(`shard ${tenant}/${shard}`, new Error(`the disks of replicas ${result.ids} are lost`));
      return result.type === 'bootstrapped' && route.members.every((id) => listed.includes(id));
    },
    existed: async () => memory.members !== undefined || ((await existed?.()) ?? false),
    spread(now, random) {
      const rank = (id: number) =>
        (memory.avoid.get(id) ?? 0) > now ? 3 : !ownsReplica(env, id) ? 2 : together && id !== memory.leader ? 1 : 0;
      const distance = (id: number) => (memory.roundTrips.get(id) ?? UNMEASURED_MS) + random() * JITTER_MS;
      const order = route.members.map((id) => ({ id, rank: rank(id), distance: distance(id) }));
      return order.sort((a, b) => a.rank - b.rank || a.distance - b.distance).map(({ id }) => id);
    },
    failed(id, now) {
      memory.avoid.set(id, now + AVOID_MS);
      if (memory.leader === id) memory.leader = 0;
    },
  };
  return route;
}

/** A replica's location, as far as the route knows it. */
export function locationIn({ memory, placement }: Route, id: number): Location | undefined {
  return memory.layout?.locations[id] ?? (placement && locationOf(placement, id));
}

export function newMemory(): ShardMemory {
  return {
    leader: 0,
    contact: new Contact(),
    seen: 0,
    policySeen: 0,
    ahead: 0,
    avoid: new Map(),
    members: undefined,
    learnAt: 0,
    budget: isolateMemory,
    channels: new Map(),
    roundTrips: new Map(),
    measureAt: 0,
    slowCalls: { lostMs: 0, measuredAt: 0, measurements: 0 },
    nearbyPausedUntil: 0,
  };
}

/** Calls one replica once. Logs the failure and returns undefined if it does not respond. */
export async function tryCall<Request, Result>(
  route: Route,
  id: number,
  operation: ReplicaOperation<Request, Result>,
  request: NoInfer<Request>,
  timeoutMs: number,
): Promise<TypedResponse<Result> | undefined> {
  try {
    return await call(route.link(id), operation, request, timeoutMs);
  } catch (error) {
    logPlatformError(`call to replica ${route.shard}/${id}`, error);
    return undefined;
  }
}

const CALL_MS = 2_000;

/** Undefined if the replica does not respond. */
export async function askMembers(
  route: Route,
  id: number,
  request: MembersRequest,
  timeoutMs = CALL_MS * route.timeoutScale,
  suspect = 0,
): Promise<(ReplicaResponse & { members?: Members }) | undefined> {
  try {
    const response = await call(impatientLink(route, id), OPERATIONS.members, request, timeoutMs, suspect);
    return response.status === 'ok' ? { ...response, members: response.result() } : response;
  } catch (error) {
    logPlatformError(`members call to replica ${route.shard}/${id}`, error);
    return undefined;
  }
}
