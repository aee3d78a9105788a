import type { Placement } from '../../protocol/groups/placement.ts';
import { MAIN, type ShardSpec } from '../shared/shards.ts';
import { newMemory, type ShardMemory } from './route.ts';

/**
 * What an isolate caches of one tenant's shards. It is a hint about where to ask first and a floor for relaxed reads, so
 * losing it costs a detour and never correctness.
 */
export class TenantMemory {
  readonly #shards = new Map<string, ShardMemory>();
  #lastMove: string | undefined;

  shard(name: string): ShardMemory {
    const memory = this.#shards.get(name) ?? newMemory();
    this.#shards.set(name, memory);
    return memory;
  }

  /** Notes the outcome of the last move of `main`. Whatever a replica reports afterwards takes precedence. */
  moved(move: { placement: Placement; members: number[] } | undefined, others: readonly ShardSpec[] = []): void {
    if (move !== undefined)
      for (const { name } of others)
        this.shard(name).layout = { locations: {}, ...this.shard(name).layout, placement: move.placement };
    if (move === undefined || JSON.stringify(move) === this.#lastMove) return;
    this.#lastMove = JSON.stringify(move);
    const memory = this.shard(MAIN);
    // The settings may be older than a recovery, and name replicas that it has left behind.
    if (memory.members?.group?.recovery === undefined) memory.members = { ids: move.members, asOf: 0 };
    memory.layout = { placement: move.placement, locations: memory.layout?.locations ?? {} };
    memory.measureAt = 0;
  }
}
