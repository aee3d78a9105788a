import { ShardMove } from '../../../../src/keyspace/admin/move.ts';
import { RUNTIME } from '../../../../src/keyspace/shared/dependencies.ts';
import { MAIN } from '../../../../src/keyspace/shared/shards.ts';
import type { Placement } from '../../../../src/protocol/groups/placement.ts';
import type { World } from '../world.ts';
import type { Task } from './process.ts';
import type { Operation, Stage } from './stage.ts';
import type { Cluster } from './worker.ts';

const WORK_MS = 2_000;

export function anyPlacement(world: World, sizes: readonly Placement['replicas'][]): Placement {
  const locations = world.pick<Placement['locations']>([['wnam'], ['weur'], ['wnam', 'enam', 'weur']]);
  return { replicas: world.pick(sizes), locations };
}

/** Moves every shard. If another move sets a new target meanwhile, both work towards that. */
export function moveTo({ site }: Stage, cluster: Cluster, placement: Placement): Task {
  const shards = [...cluster.shards.map(({ name }) => name), MAIN];
  let begun = false;
  return async (worker) => {
    while (shards[0] !== undefined) {
      const move = new ShardMove(worker.route(cluster, shards[0]), RUNTIME);
      if (!begun) await move.begin(cluster.ref.placement, placement);
      begun = true;
      const { members, pending } = await move.advance(Date.now() + WORK_MS);
      site.world.tell(() => `move of ${shards[0]}: voters ${members.voters}, ${pending ?? 'done'}`);
      if (pending !== undefined) continue;
      await move.finish(members);
      shards.shift();
      begun = false;
    }
    site.count('cluster moved');
  };
}

export const move: Operation = (stage) =>
  moveTo(stage, stage.ledger.cluster, anyPlacement(stage.site.world, [1, 3, 3, 3, 5]));
