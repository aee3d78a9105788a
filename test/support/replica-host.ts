import type { Host } from '../../durable-objects/replica/driver/host.ts';
import { CHUNK_BYTES } from '../../durable-objects/replica/driver/transfer/state-source.ts';
import { ResumeStore } from '../../durable-objects/replica/sql/resume-store.ts';
import { WriteCount } from '../../durable-objects/replica/sql/write-count.ts';
import { FORMAT } from '../../src/protocol/storage/commands.ts';
import { MemoryBudget } from '../../src/util/memory-budget.ts';

const unreachable = (): Promise<never> => Promise.reject(new Error('not reachable'));

/** A driver's host in one location, without a quota or controllers. Its key-value storage ends with it. */
export function testHost(
  own: Partial<Host> & Pick<Host, 'id' | 'now' | 'random' | 'send' | 'yieldTask' | 'setTimer' | 'fail'>,
): Host {
  const values = new Map<string, unknown>();
  const kv = {
    get: <T>(key: string) => values.get(key) as T,
    put: <T>(key: string, value: T) => void values.set(key, value),
  };
  return {
    group: undefined,
    format: FORMAT,
    chunkBytes: CHUNK_BYTES,
    memory: new MemoryBudget(2 ** 40),
    writeCount: new WriteCount(kv),
    resume: new ResumeStore(kv),
    hasTimers: false,
    followLog: () => undefined,
    greetPeers: () => undefined,
    transaction: (write) => write(),
    sleep: () => undefined,
    orphaned: () => undefined,
    notifyLoops: () => undefined,
    prefers: () => false,
    isSpread: () => false,
    defersCompaction: () => false,
    fetchState: unreachable,
    forward: unreachable,
    freeBytes: () => Infinity,
    checkQuota: () => undefined,
    ...own,
  };
}
