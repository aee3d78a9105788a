import { isFenced } from '../../protocol/groups/group.ts';
import type { Members } from '../../protocol/groups/members.ts';
import { type Placement, replicaLocations } from '../../protocol/groups/placement.ts';
import type { Keyspace } from '../../protocol/storage/keyspace.ts';
import { firstLayout, type Layout } from '../../protocol/storage/layout.ts';
import { Client } from '../client/client.ts';
import { fenced, fencedShard, type RunFence } from '../layers/fence.ts';
import { purgeFormerMembers } from '../routing/purge.ts';
import type { Route } from '../routing/route.ts';
import type { Dependencies } from '../shared/dependencies.ts';
import { MAIN } from '../shared/shards.ts';
import { partsOf } from '../shared/view.ts';
import { LayoutStore } from './layout-store.ts';
import { ShardMembers } from './members.ts';
import { isHealthy, planMove } from './move-plan.ts';

const POLL_MS = 100;
/** How long one step waits for a leader. */
const LEADER_MS = 5_000;
/** Enough consecutive ids to reach every process of a local server. */
const ID_CHOICES = 5;

export interface MoveProgress {
  members: Members;
  /** What the move is waiting for; undefined when the members are the wanted ones. */
  pending: string | undefined;
}

export interface MoveOptions {
  /** Every change is conditional on it. `main` is the keyspace that holds it. */
  run?: { fence: RunFence; main: Keyspace };
  /** Called for each new replica. */
  onAdded?: () => void;
}

/** Whether two placements put the same replicas in the same locations. */
export const isSamePlacement = (a: Placement, b: Placement): boolean =>
  replicaLocations(a).join() === replicaLocations(b).join();

/**
 * Moves a serving shard to another placement. Each step follows from the layout record and the Raft membership alone, so a
 * move can be interrupted, resumed elsewhere or given another target at any point.
 */
export class ShardMove {
  readonly #route: Route;
  readonly #deps: Dependencies;
  readonly #shard: Keyspace;
  readonly #layouts: LayoutStore;
  readonly #members: ShardMembers;
  readonly #onAdded: (() => void) | undefined;

  constructor(route: Route, deps: Dependencies, { run, onAdded }: MoveOptions = {}) {
    const client = partsOf(new Client(route, deps));
    this.#onAdded = onAdded;
    this.#route = route;
    this.#deps = deps;
    if (run === undefined) this.#shard = client.records;
    else
      this.#shard = (
        route.shard === MAIN ? fenced(client, run.fence) : fencedShard(client, run.main, run.fence)
      ).records;
    this.#layouts = new LayoutStore(this.#shard);
    this.#members = new ShardMembers(route, deps, this.#layouts, run?.fence);
  }

  get name(): string {
    return this.#route.shard;
  }

  layout(): Promise<Layout | undefined> {
    return this.#layouts.read();
  }

  /** Fences the earlier runs in this group, even if this one has nothing to write. */
  async takeOver(): Promise<void> {
    await this.#shard.propose({ conditions: [], operations: [] });
  }

  /** The current members and layout. */
  async show(): Promise<Members> {
    const layout = await this.#layouts.read();
    return { ...(await this.#members.show(this.#leaderDeadline())), layout };
  }

  /** Records the target. `first` is the placement of a shard that has no layout yet. */
  async begin(first: Placement, placement: Placement, replaceThrough = 0): Promise<void> {
    const { highestId } = await this.show();
    await this.#layouts.update((layout) => ({
      ...(layout ?? firstLayout(first, highestId)),
      placement,
      moving: true,
      replaceThrough: Math.max(replaceThrough, layout?.replaceThrough ?? 0),
    }));
  }

  /** Works towards the recorded target until the deadline. Throws UnavailableError without a leader. */
  async advance(deadline: number): Promise<MoveProgress> {
    const { now, sleep } = this.#deps;
    for (;;) {
      const members = await this.show();
      const pending = members.layout && (await this.#step(members.layout, members));
      if (pending === undefined || now() >= deadline) return { members, pending };
      await sleep(POLL_MS);
    }
  }

  /** Purges the removed replicas. It does not wait for `lost` ones, nor for those that a recovery fenced. */
  async purge(members: Members, lost: readonly number[]): Promise<void> {
    for (const [id, error] of await purgeFormerMembers(this.#route, members))
      if (!lost.includes(id) && !isFenced(members.group?.recovery, id, undefined)) throw error;
  }

  /** Purges the removed replicas and ends the move. */
  async finish(members: Members, lost: readonly number[] = []): Promise<void> {
    await this.purge(members, lost);
    const reached = JSON.stringify(members.layout);
    await this.#layouts.update((layout) =>
      layout && JSON.stringify(layout) === reached ? { ...layout, moving: undefined } : layout,
    );
  }

  async #step(layout: Layout, members: Members): Promise<string | undefined> {
    const { voters, votersOutgoing, learners } = members;
    if (votersOutgoing.length > 0) return 'changing the voters';
    const { kept, missing } = planMove(layout, members);
    for (const id of learners) {
      if (kept.includes(id) && (await this.#members.start(id, members)) !== 'lost') continue;
      await this.#members.ask({ action: 'remove', id });
      return `removing replica ${id}`;
    }
    if (missing[0] !== undefined) {
      await this.#members.add(members, this.#emptiestSlot(members, kept), missing[0], this.#leaderDeadline());
      this.#onAdded?.();
      return `adding a replica in ${missing[0]}`;
    }
    const settled = await this.#members.ask({ action: 'reconfigure', voters: kept });
    if (learners.length > 0) return `copying data to replicas ${learners.join(', ')}`;
    if (!settled || voters.length > kept.length) return 'changing the voters';
    return this.#handOver(kept[0]!, members);
  }

  /** A transfer pauses writes, so an unhealthy replica is left to the leader, which hands over once it recovers. */
  async #handOver(to: number, members: Members): Promise<string | undefined> {
    if (to === members.leader || !isHealthy(members, to)) return undefined;
    await this.#members.ask({ action: 'transfer', to });
    return `moving leadership to replica ${to}`;
  }

  #emptiestSlot({ highestId }: Members, kept: number[]): number {
    const { slotOf } = this.#route;
    const load = (slot: number) => kept.filter((id) => slotOf(id) === slot).length;
    const slots = Array.from({ length: ID_CHOICES }, (_, index) => slotOf(highestId + 1 + index));
    return slots.sort((a, b) => load(a) - load(b))[0]!;
  }

  #leaderDeadline(): number {
    return this.#deps.now() + LEADER_MS;
  }
}
