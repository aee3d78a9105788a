import { vi } from 'vitest';
import type { Cluster } from '../support.ts';
import { timedLoops } from '../timed-loops.ts';

/** Far above the loops' own pauses, and below the time after which they count a step as stalled. */
const ROUND_MS = 100;
const MAX_ROUNDS = 100;

/** Lets fake time pass, and what takes no time finish. */
async function pass(milliseconds: number) {
  for (let left = milliseconds; left > 0; left--) {
    await vi.advanceTimersByTimeAsync(1);
    await new Promise((resolve) => setImmediate(resolve));
  }
}

/**
 * A cluster's loops on a held clock, where proposals and quorum reads wait for the end of the current round, and nothing
 * else takes time. End with `vi.useRealTimers()`.
 */
export class DistantQuorum {
  /** The proposals that failed on a condition. */
  conflicts = 0;
  #waiting: (() => void)[] = [];

  constructor(cluster: Cluster) {
    vi.useFakeTimers({ now: cluster.connection.now(), toFake: ['Date', 'setTimeout', 'clearTimeout'] });
    const loops = timedLoops(cluster);

    const { keyspace } = cluster;
    const [get, list, work] = [keyspace.get.bind(keyspace), keyspace.list.bind(keyspace), keyspace.work.bind(keyspace)];
    const [propose, policyRevision] = [keyspace.propose.bind(keyspace), keyspace.policyRevision.bind(keyspace)];
    const after = async <T>(needsQuorum: boolean, call: () => Promise<T>) => {
      if (needsQuorum) await new Promise<void>((resolve) => this.#waiting.push(resolve));
      return call();
    };
    keyspace.get = (keys, consistency) => after(consistency.type === 'linearizable', () => get(keys, consistency));
    keyspace.list = (request) => after(request.consistency.type === 'linearizable', () => list(request));
    keyspace.work = (limit, from, skip) => after(from === undefined, () => work(limit, from, skip));
    keyspace.policyRevision = () => after(true, policyRevision);
    keyspace.propose = async (batch, policy) => {
      const result = await after(true, () => propose(batch, policy));
      if ('failed' in result) this.conflicts++;
      if (result.ok && batch.operations.some((each) => 'work' in each && each.work?.length))
        void loops.fetch(new Request('http://loops/t/poke', { method: 'POST' }));
      return result;
    };
  }

  /** The rounds of a client's calls and of all that follows from them, until the loops are at rest. */
  async rounds(calls: () => Promise<unknown>): Promise<number> {
    const made = calls();
    let rounds = 0;
    for (await pass(ROUND_MS); this.#waiting.length > 0; await pass(ROUND_MS)) {
      if (++rounds > MAX_ROUNDS) throw new Error('the loops do not come to rest');
      for (const resolve of this.#waiting.splice(0)) resolve();
    }
    await made;
    return rounds;
  }
}
