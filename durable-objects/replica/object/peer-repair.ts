import { call, OPERATIONS } from '../../../src/protocol/wire/operations.ts';
import { storedMembers } from '../sql/raft-log.ts';
import { type AskPeers, repair } from '../sql/repair.ts';
import type { Peers } from './peers.ts';

/** How often a replica with corrupt rows asks its peers for them. */
const REPAIR_MS = 2_000;

/** Resolves once peers have supplied every corrupt row of replica `id`. */
export async function repairFromPeers(storage: DurableObjectStorage, id: number, peers: Peers): Promise<void> {
  const ask: AskPeers = async (request, accept) => {
    for (const peer of storedMembers(storage.sql)) {
      if (peer === id) continue;
      try {
        const { status, result } = await call(peers.link(peer), OPERATIONS.row, request, REPAIR_MS);
        if (status === 'ok' && accept(result())) return true;
      } catch {
        // This peer cannot help now; another may.
      }
    }
    return false;
  };
  for (;;) {
    const left = await repair(storage.sql, ask, (write) => storage.transactionSync(write));
    if (left.length === 0) return;
    console.error(`replica ${id} is stopped: corrupt rows ${JSON.stringify(left)}`);
    await scheduler.wait(REPAIR_MS);
  }
}
