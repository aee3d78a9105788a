import { type Group, isForeign, tagOf } from '../../protocol/groups/group.ts';
import type { JoinResponse } from '../../protocol/groups/join.ts';
import type { Members, MembersRequest } from '../../protocol/groups/members.ts';
import type { Location } from '../../protocol/groups/placement.ts';
import { UnavailableError } from '../../protocol/storage/keyspace.ts';
import type { RunFence } from '../layers/fence.ts';
import { joinStep } from '../routing/join.ts';
import { measureRoundTrip } from '../routing/nearest.ts';
import { purgeFormerMembers } from '../routing/purge.ts';
import { askMembers, locationIn, type Route } from '../routing/route.ts';
import { findGroup } from '../routing/search.ts';
import { followTombstone } from '../routing/tombstone.ts';
import type { Dependencies } from '../shared/dependencies.ts';
import type { LayoutStore } from './layout-store.ts';
import { keyCounts, type ReplicaReport, replicaReports, reportOf } from './replica-stats.ts';

const POLL_MS = 100;

/** Whether a follower passed on its leader's response. Only a leader knows how far behind its peers are. */
const isForwarded = (id: number, members: Members | undefined): boolean =>
  members !== undefined && members.leader !== id && members.behind.length > 0;

/** The requested change does not fit the group's membership. */
export class MembershipError extends Error {}

export interface Replacement {
  done: boolean;
  /** The new replica. */
  id: number;
  /** What is being waited for. */
  phase: string;
  members: Members;
}

/** Where the replicas are, seen from this isolate. */
export interface ReplicaLocations {
  /** `roundTripMs` is null for an unreachable replica. */
  replicas: {
    id: number;
    location?: Location;
    roundTripMs: number | null;
    codeVersion?: string | undefined;
    uptimeMs?: number | undefined;
    fault?: string | undefined;
  }[];
  nearest: number | null;
  jurisdiction?: string;
}

/**
 * Changes a serving shard's members. Each step follows from the current membership, so any caller can repeat or resume
 * it.
 */
export class ShardMembers {
  readonly #route: Route;
  readonly #deps: Dependencies;
  readonly #layouts: LayoutStore | undefined;
  readonly #fence: RunFence | undefined;
  /** A replica that did not serve. Its followers replace it, or forward calls to it. */
  #suspect = 0;
  /** The follower that forwarded the last call, or 0. */
  #relay = 0;

  constructor(route: Route, deps: Dependencies, layouts?: LayoutStore, fence?: RunFence) {
    this.#fence = fence;
    this.#layouts = layouts;
    this.#route = route;
    this.#deps = deps;
  }

  /** The members as the leader reports them. Throws UnavailableError without a leader. */
  show(deadline: number): Promise<Members> {
    return this.#leader({ action: 'show' }, deadline);
  }

  reports(): Promise<ReplicaReport[]> {
    return replicaReports(this.#route);
  }

  locationOf(id: number): Location | undefined {
    return locationIn(this.#route, id);
  }

  countKeys(id: number, prefixes: readonly string[]): Promise<number[] | undefined> {
    return keyCounts(this.#route, id, prefixes);
  }

  /** Measures the round trip to each member, and asks for its code version. */
  async locate({ voters, votersOutgoing, learners }: Members): Promise<ReplicaLocations> {
    const { placement } = this.#route;
    const replicas = await Promise.all(
      [...new Set([...voters, ...votersOutgoing, ...learners])].map(async (id) => {
        const measuring = measureRoundTrip(this.#route, id, this.#deps.now);
        const [roundTripMs = null, { stats, fault }] = await Promise.all([measuring, reportOf(this.#route, id)]);
        const { codeVersion, uptimeMs } = stats ?? {};
        return { id, location: locationIn(this.#route, id), roundTripMs, codeVersion, uptimeMs, fault };
      }),
    );
    const serving = replicas.filter(({ id, roundTripMs }) => roundTripMs !== null && !learners.includes(id));
    const [nearest] = serving.sort((a, b) => a.roundTripMs! - b.roundTripMs!);
    return { replicas, nearest: nearest?.id ?? null, jurisdiction: placement?.jurisdiction };
  }

  /** Hands leadership to a voter. Throws MembershipError or UnavailableError. */
  async transfer(to: number, deadline: number): Promise<Members> {
    const { voters } = await this.show(deadline);
    if (!voters.includes(to)) throw new MembershipError(`replica ${to} is no voter`);
    for (;;) {
      const members = await this.#leader({ action: 'transfer', to }, deadline);
      if (members.leader === to) return members;
      await this.#pause(deadline);
    }
  }

  /**
   * Replaces a member: adds a learner with an unused id, waits until it has caught up, and gives it the old member's
   * vote. If it is not done by the deadline, call it again. Throws MembershipError for an id that was never a voter,
   * and UnavailableError without a leader.
   */
  async replace(old: number, deadline: number): Promise<Replacement> {
    for (;;) {
      const members = await this.show(deadline);
      const step = await this.#step(old, members, deadline);
      if (step.done || this.#deps.now() + POLL_MS >= deadline) return step;
      await this.#deps.sleep(POLL_MS);
    }
  }

  async #step(old: number, members: Members, deadline: number): Promise<Replacement> {
    const { voters, votersOutgoing, learners, highestId } = members;
    const slot = this.#route.slotOf(old);
    const all = [...voters, ...votersOutgoing, ...learners];
    const sameSlot = (id: number) => id !== old && this.#route.slotOf(id) === slot;
    const newest = (ids: number[]) => Math.max(0, ...ids.filter(sameSlot));
    if (votersOutgoing.length > 0) return { done: false, id: newest(all), phase: 'changing', members };
    if (!voters.includes(old)) {
      if (old > highestId || learners.includes(old)) throw new MembershipError(`replica ${old} was never a voter`);
      const id = newest(voters);
      // The others must know of the change before the old one is purged, or they could not elect a leader.
      if (id > 0 && !(await this.ask({ action: 'replace', id, old })))
        return { done: false, id, phase: 'changing', members };
      // The old one may be gone for good, or run the first release. The next change of members tries again.
      const unpurged = id === 0 || (await purgeFormerMembers(this.#route, members)).has(old);
      if (unpurged && members.layout === undefined) await this.#retire(old);
      return { done: true, id, phase: 'done', members };
    }
    const learner = learners.find(sameSlot);
    if (learner === undefined) {
      const id = await this.add(members, slot, members.layout?.locations[old], deadline);
      return { done: false, id, phase: 'joining', members };
    }
    const state = await this.start(learner, members);
    if (state === 'lost') await this.ask({ action: 'remove', id: learner });
    if (state !== 'started') return { done: false, id: learner, phase: state, members };
    const changed = await this.ask({ action: 'replace', id: learner, old });
    const behind = members.behind.find(({ id }) => id === learner);
    const phase = changed ? 'changing' : `catching up: ${behind?.entries ?? '?'} entries behind (${behind?.state})`;
    return { done: false, id: learner, phase, members };
  }

  /** Tries to add a learner and returns its id. A shard with a layout needs the `location`. */
  async add(members: Members, slot: number, location: Location | undefined, deadline: number): Promise<number> {
    for (let id = this.#route.spare(members.highestId, slot); ; id = this.#route.spare(id, slot)) {
      // An abandoned move may have created the object of this id elsewhere.
      if (location !== undefined && !(await this.#assign(id, location))) continue;
      if (await this.#join(id, members, deadline)) return id;
    }
  }

  async #assign(id: number, location: Location): Promise<boolean> {
    const layout = await this.#layouts?.assign(id, location);
    if (layout === undefined) throw new MembershipError('the shard has no layout');
    this.#route.memory.layout = layout;
    return layout.locations[id] === location;
  }

  /** Prepares the object and adds it as a learner, which {@link start} activates. False if the id is taken. */
  async #join(id: number, { group }: Members, deadline: number): Promise<boolean> {
    const prepared = await this.#joinStep(id, 'prepare').catch(() => undefined);
    if (prepared === undefined || prepared === null) return true;
    // Started by a concurrent operator if it is of this group. No other reason is a safe one.
    const isOwn =
      group !== undefined && prepared.group !== undefined && !isForeign(tagOf(group), tagOf(prepared.group));
    if (prepared.state === 'retired' || prepared.founders !== undefined || (prepared.state === 'started' && !isOwn))
      return (await this.show(deadline)).highestId >= id;
    await this.#leader({ action: 'add', id }, deadline);
    return true;
  }

  /** Starts a prepared member. `starting`: it is unreachable. `lost`: its disk is lost or belongs to another group. */
  async start(id: number, { group }: Members): Promise<'started' | 'starting' | 'lost'> {
    try {
      const identity = await this.#joinStep(id, 'peek');
      if (identity === null || identity.state === 'retired' || isForeign(tagOf(group), tagOf(identity.group)))
        return 'lost';
      if (identity.state === 'started') return 'started';
      return (await this.#joinStep(id, 'start', identity.token, group))?.state === 'started' ? 'started' : 'starting';
    } catch {
      return 'starting';
    }
  }

  /** Tells a removed replica, if it lives, that the group goes on without it. */
  async #retire(id: number): Promise<void> {
    try {
      const identity = await this.#joinStep(id, 'peek');
      if (identity !== null) await this.#joinStep(id, 'retire', identity.token);
    } catch {
      // It is gone, which is why it was replaced.
    }
  }

  #joinStep(
    id: number,
    step: 'peek' | 'prepare' | 'start' | 'retire',
    token = '',
    group?: Group,
  ): Promise<JoinResponse> {
    const { tenant, shard } = this.#route;
    const named = { tenant, shard, id };
    const request = step === 'start' || step === 'retire' ? { ...named, step, token, group } : { ...named, step };
    return joinStep(this.#route.link(id), request);
  }

  /** Sends one request, and returns whether the leader has carried it out. */
  async ask(request: MembersRequest): Promise<boolean> {
    const response = await this.#send(this.#relay || this.#route.memory.leader, request);
    if (response?.status === 'malformed') throw new MembershipError('the group does not fit this change');
    return response?.status === 'ok';
  }

  async #send(id: number, request: MembersRequest): ReturnType<typeof askMembers> {
    const isFenced = this.#fence !== undefined && request.action !== 'show';
    const sent = isFenced ? { ...request, run: await this.#fence.number() } : request;
    return askMembers(this.#route, id, sent, undefined, id === this.#suspect ? 0 : this.#suspect);
  }

  /** Retries until the leader responds or the deadline passes. */
  async #leader(request: MembersRequest, deadline: number): Promise<Members> {
    const { memory } = this.#route;
    // A replica that has not heard of its removal knows no leader, but it may know voters that do.
    const named = new Set<number>();
    for (let tries = 0; ; tries++) {
      const members = [...new Set([...this.#route.members, ...named])];
      const id = this.#relay || memory.leader || members[tries % members.length]!;
      const response = await this.#send(id, request);
      this.#relay = isForwarded(id, response?.members) ? id : 0;
      if (response?.members !== undefined && (response.members.leader === id || this.#relay !== 0)) {
        this.#route.know(response.members);
        memory.leader = response.members.leader;
        return response.members;
      }
      if (!response?.leader) this.#suspect = id;
      if (response?.status === 'malformed') throw new MembershipError('the group does not fit this change');
      memory.leader = response?.leader === id ? 0 : (response?.leader ?? 0);
      for (const voter of response?.members?.voters ?? []) named.add(voter);
      // A sole voter that replaced itself never hears of the new leader.
      if (response?.members?.voters.includes(id) === false) this.#route.know(response.members);
      const forwarded = response !== undefined && followTombstone(this.#route, response);
      if (response?.status === 'notReplica' && !forwarded) await findGroup(this.#route, this.#deps.now());
      await this.#pause(deadline);
    }
  }

  async #pause(deadline: number): Promise<void> {
    const { now, sleep } = this.#deps;
    if (now() >= deadline) throw new UnavailableError('the shard has no leader');
    await sleep(POLL_MS / 2);
  }
}
