import { epochOf } from '../../protocol/groups/group.ts';
import type { JoinResponse } from '../../protocol/groups/join.ts';
import type { Members } from '../../protocol/groups/members.ts';
import type { RecoverRequest, Standing } from '../../protocol/groups/recovery.ts';
import { UnavailableError } from '../../protocol/storage/keyspace.ts';
import { call, OPERATIONS } from '../../protocol/wire/operations.ts';
import { Client } from '../client/client.ts';
import { readIdentity } from '../routing/join.ts';
import { readPassive } from '../routing/passive.ts';
import { purgeFormerMembers } from '../routing/purge.ts';
import type { Route } from '../routing/route.ts';
import { mayHaveMovedOn, scanIds } from '../routing/search.ts';
import type { Dependencies } from '../shared/dependencies.ts';
import { LayoutStore } from './layout-store.ts';
import { MembershipError, ShardMembers } from './members.ts';
import { ShardMove } from './move.ts';

const POLL_MS = 100;
const LEADER_MS = 5_000;
/** A survivor applies up to 64 MiB of its log. */
const RECOVER_MS = 30_000;
/** Survivors may follow the lost replicas of both sides of a move. */
const MAX_UNREACHABLE = 10;

export interface ReplicaState {
  id: number;
  /** `unreachable` includes a replica that is too damaged to start. */
  state: 'intact' | 'missing' | 'removed' | 'unreachable';
  standing?: Standing;
}

export interface RecoveryPlan {
  /** The survivor's voters, and any other replica that has data or may have newer data. */
  replicas: ReplicaState[];
  /** The most advanced intact replica. */
  survivor: number | undefined;
  /** `recover`: there is no quorum. `resume`: a recovery has not replaced all voters yet. */
  action: 'none' | 'recover' | 'resume' | 'restore';
}

export interface RecoveryProgress {
  members: Members;
  /** What it is waiting for; undefined when the group has all its voters again. */
  pending: string | undefined;
}

type Survivor = ReplicaState & { standing: Standing };

const byProgress = ({ standing: a }: Survivor, { standing: b }: Survivor): number =>
  epochOf(b.group) - epochOf(a.group) || b.lastTerm - a.lastTerm || b.lastIndex - a.lastIndex || b.applied - a.applied;

/**
 * Rebuilds a group that has lost its quorum from its most advanced replica. The new epoch fences all other replicas, so
 * one that returns cannot form a second group. Every step may be repeated.
 */
export class ShardRecovery {
  readonly #route: Route;
  readonly #deps: Dependencies;
  readonly #members: ShardMembers;

  constructor(route: Route, deps: Dependencies) {
    this.#route = route;
    this.#deps = deps;
    this.#members = new ShardMembers(route, deps, new LayoutStore(new Client(route, deps)));
  }

  /** Changes nothing. */
  async plan(): Promise<RecoveryPlan> {
    const all = await this.#survey();
    const [best] = survivorsOf(all);
    const { voters, votersOutgoing } = best?.standing ?? { voters: this.#route.members, votersOutgoing: [] };
    const known = best?.standing.highestId ?? 0;
    const mayHaveData = ({ id, state }: ReplicaState): boolean =>
      state === 'intact' || (state === 'unreachable' && id > known);
    const replicas = all.filter(
      (replica) => mayHaveData(replica) || [...voters, ...votersOutgoing].includes(replica.id),
    );
    if (best === undefined) return { replicas, survivor: undefined, action: 'restore' };
    const { group } = best.standing;
    const intact = all.filter(({ standing }) => standing && epochOf(standing.group) === epochOf(group));
    const hasMajority = (ids: readonly number[]): boolean =>
      ids.length === 0 || intact.filter(({ id }) => ids.includes(id)).length * 2 > ids.length;
    if (!hasMajority(voters) || !hasMajority(votersOutgoing)) return { replicas, survivor: best.id, action: 'recover' };
    this.#route.know(best.standing);
    const members = group?.recovery && (await this.#show());
    return { replicas, survivor: best.id, action: members && isUnfinished(members) ? 'resume' : 'none' };
  }

  /** Makes `survivor` the only voter. Throws MembershipError unless the group still lacks a quorum and has no better one. */
  async force(survivor: number): Promise<void> {
    const { action, replicas, survivor: best } = await this.plan();
    const { standing } = replicas.find(({ id }) => id === best) ?? {};
    if (action === 'resume' && standing?.group?.recovery?.survivor === survivor) return;
    if (action !== 'recover' || standing === undefined)
      throw new MembershipError(action === 'restore' ? 'no replica has data' : 'the group has a quorum');
    if (best !== survivor) throw new MembershipError(`replica ${best} is now the most advanced, not ${survivor}`);
    const from = epochOf(standing.group);
    const earlier = standing.group?.recovery;
    const request: RecoverRequest = {
      from,
      recovery: {
        epoch: Math.max(Math.floor(this.#deps.now()), from + 1),
        survivor,
        fencedThrough: Math.max(...replicas.map(({ id, standing }) => Math.max(id, standing?.highestId ?? 0))),
        voters: earlier && earlier.voters.length > standing.voters.length ? earlier.voters : standing.voters,
      },
    };
    const recovering = call(this.#route.link(survivor), OPERATIONS.recover, request, RECOVER_MS);
    const status = await recovering.then((response) => response.status, String);
    if (status !== 'ok') throw new UnavailableError(`replica ${survivor} could not recover its group: ${status}`);
    this.#route.know({ ...standing, voters: [survivor], votersOutgoing: [], group: { recovery: request.recovery } });
  }

  /** Fences the old members and adds new ones until the deadline. Throws UnavailableError without a leader. */
  async advance(deadline: number): Promise<RecoveryProgress> {
    const { now, sleep } = this.#deps;
    const first = await this.#show();
    if (first.group?.recovery === undefined) throw new MembershipError('the group has not been recovered');
    await purgeFormerMembers(this.#route, first, first.group.recovery.fencedThrough);
    if (first.layout !== undefined) return this.#move(first.layout.placement, deadline);
    for (;;) {
      const members = await this.#show();
      const pending = await this.#grow(members);
      if (pending === undefined) await purgeFormerMembers(this.#route, members);
      if (pending === undefined || now() >= deadline) return { members, pending };
      await sleep(POLL_MS);
    }
  }

  async #move(placement: NonNullable<Members['layout']>['placement'], deadline: number): Promise<RecoveryProgress> {
    const move = new ShardMove(this.#route, this.#deps);
    await move.begin(placement, placement);
    const progress = await move.advance(deadline);
    if (progress.pending === undefined) await move.finish(progress.members);
    return progress;
  }

  /** Without a layout, each new replica takes the slot of an old voter. */
  async #grow(members: Members): Promise<string | undefined> {
    const { voters, votersOutgoing, learners } = members;
    if (votersOutgoing.length > 0) return 'changing the voters';
    const before = members.group!.recovery!.voters;
    const slots = before.map((id) => this.#route.slotOf(id));
    for (const id of [...voters, ...learners]) slots.splice(slots.indexOf(this.#route.slotOf(id)), 1);
    for (const id of learners) {
      if ((await this.#members.start(id, members)) !== 'lost') continue;
      await this.#members.ask({ action: 'remove', id });
      return `removing replica ${id}`;
    }
    if (slots[0] !== undefined)
      return `adding replica ${await this.#members.add(members, slots[0], undefined, this.#leaderDeadline())}`;
    const wanted = [...voters, ...learners].slice(0, Math.max(before.length, voters.length));
    const settled = await this.#members.ask({ action: 'reconfigure', voters: wanted });
    if (wanted.length > voters.length) return `copying data to replicas ${learners.join(', ')}`;
    if (learners[0] !== undefined) await this.#members.ask({ action: 'remove', id: learners[0] });
    return settled && learners.length === 0 ? undefined : 'changing the voters';
  }

  /** Every id that any replica knows of. Further ones too, if the group may be there: a recovery would erase it. */
  async #survey(): Promise<ReplicaState[]> {
    const states = new Map<number, ReplicaState>();
    const identities: (JoinResponse | undefined)[] = [];
    let highest = Math.max(...this.#route.members);
    const note = async (id: number, identity: JoinResponse | undefined): Promise<false> => {
      const replica = await this.#stateOf(id, identity);
      states.set(id, replica);
      identities.push(identity);
      highest = Math.max(highest, replica.standing?.highestId ?? 0, identity?.tombstone?.highestId ?? 0);
      return false;
    };
    const readKnown = async (): Promise<void> => {
      for (;;) {
        const ids = Array.from({ length: highest }, (_, index) => index + 1).filter((id) => !states.has(id));
        if (ids.length === 0) return;
        await Promise.all(ids.map(async (id) => note(id, await readIdentity(this.#route, id))));
      }
    };
    await readKnown();
    if (mayHaveMovedOn(this.#route, identities))
      await scanIds(this.#route, note, undefined, MAX_UNREACHABLE).then(readKnown);
    return [...states.values()].sort((a, b) => a.id - b.id);
  }

  async #stateOf(id: number, identity: JoinResponse | undefined): Promise<ReplicaState> {
    if (identity === undefined) return { id, state: 'unreachable' };
    if (identity?.state !== 'started') return { id, state: identity?.state === 'retired' ? 'removed' : 'missing' };
    const response = await readPassive(this.#route, id, OPERATIONS.standing, undefined);
    if (response?.status === 'malformed')
      throw new MembershipError(`replica ${id} runs an earlier release: finish the upgrade first`);
    if (response?.status !== 'ok') return { id, state: 'unreachable' };
    return { id, state: 'intact', standing: response.result() };
  }

  #show(): Promise<Members> {
    return this.#members.show(this.#leaderDeadline());
  }

  #leaderDeadline(): number {
    return this.#deps.now() + LEADER_MS;
  }
}

/** The most advanced first. A replica that joined and has received nothing knows no voters. */
const survivorsOf = (replicas: ReplicaState[]): Survivor[] =>
  replicas.filter((replica): replica is Survivor => Boolean(replica.standing?.voters.length)).sort(byProgress);

function isUnfinished({ voters, votersOutgoing, learners, layout, group }: Members): boolean {
  const wanted = layout?.placement.replicas ?? group!.recovery!.voters.length;
  return voters.length < wanted || votersOutgoing.length + learners.length > 0 || layout?.moving === true;
}
