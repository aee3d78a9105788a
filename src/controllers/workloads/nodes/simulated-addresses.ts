/** Keeps items that run side by side from handing out the same address before either has stored it. */
import type { Config } from '../../../apiserver/config/index.ts';
import type { ControllerClient } from '../../runtime/client.ts';

interface Pool {
  users: number;
  /** Counts finished writes. */
  clock: number;
  /** When the write of each number finished. Infinity while it is in progress. */
  written: Map<number, number>;
}

export interface Allocation {
  /** Names the range of addresses. */
  pool: string;
  /** Reads storage, and returns the numbers of the free addresses, best first. */
  free: () => Promise<Iterable<number>>;
}

const poolsByConfig = new WeakMap<Config, Map<string, Pool>>();

/** Reserves a number until `write` ends. It gets undefined if none is left. */
export async function withFreeAddress<T>(
  cluster: ControllerClient,
  allocation: Allocation,
  write: (number: number | undefined) => Promise<T>,
): Promise<T> {
  const pools = poolsByConfig.get(cluster.connection.config) ?? new Map<string, Pool>();
  const pool = pools.get(allocation.pool) ?? { users: 0, clock: 0, written: new Map<number, number>() };
  poolsByConfig.set(cluster.connection.config, pools.set(allocation.pool, pool));
  pool.users++;
  const readAt = pool.clock;
  let chosen: number | undefined;
  try {
    // The read may have missed any write that finished after it began.
    for (const number of await allocation.free()) {
      if ((pool.written.get(number) ?? 0) > readAt) continue;
      chosen = number;
      break;
    }
    if (chosen !== undefined) pool.written.set(chosen, Infinity);
    return await write(chosen);
  } finally {
    if (chosen !== undefined) pool.written.set(chosen, ++pool.clock);
    if (--pool.users === 0) pools.delete(allocation.pool);
  }
}
