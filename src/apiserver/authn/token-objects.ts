/** Checks the stored objects on which a service account token depends. */

import type { KubeObject } from '../../machinery/api/object.ts';
import { unauthorized } from '../../machinery/status/status.ts';
import type { Consistency, StoredRecord } from '../../protocol/storage/keyspace.ts';
import { ExpiringCache } from '../../util/cache.ts';
import { perConfig } from './per-config.ts';
import { parseRecord } from './stored.ts';
import { TokenFault } from './token.ts';
import type { TokenDeps } from './types.ts';

type Records = (StoredRecord | undefined)[];
type Objects = (KubeObject | undefined)[];

interface Dependencies {
  keys: string[];
  /** What the token claims of them. */
  uids: (string | undefined)[];
  /** Why the objects at `keys` do not back the token; undefined if they do. */
  faultOf(objects: Objects): string | undefined;
  /** For objects with a fault: whether no later write can make the token valid. */
  isFinal(objects: Objects): boolean;
  /** Runs when a quorum has confirmed a fault. */
  onFault?(records: Records): Promise<void>;
}

/**
 * Faults of revoked tokens, so that a client that retries wakes no replica. Only a restore brings a uid back, and it also
 * replaces the configuration.
 */
const revocations = perConfig(() => new ExpiringCache<string>(1_000, 3_600_000));

/** Returns the records that back the token. Throws TokenFault. */
export async function checkObjects(deps: TokenDeps, token: Dependencies): Promise<Records> {
  const revoked = revocations(deps.config);
  const [id, now] = [JSON.stringify([deps.tenant, token.keys, token.uids]), deps.now().getTime()];
  // One key per read, since only those pass through the isolate's record cache.
  const read = (consistency: Consistency): Promise<Records> =>
    Promise.all(token.keys.map(async (key) => (await deps.keyspace.records.get([key], consistency)).records[0]));
  const isValid = (records: Records): boolean => token.faultOf(records.map(parseRecord)) === undefined;
  const rejectIfRevoked = (): void => {
    const fault = deps.untrusted && revoked.get(id, now);
    if (fault !== undefined) throw new TokenFault(fault);
  };
  const confirm = async (): Promise<Records> => {
    rejectIfRevoked();
    const records = await read({ type: 'linearizable' });
    const objects = records.map(parseRecord);
    const fault = token.faultOf(objects);
    if (fault === undefined) return records;
    if (token.isFinal(objects)) revoked.set(id, fault, now);
    await token.onFault?.(records);
    throw new TokenFault(fault);
  };

  rejectIfRevoked();
  // A replica or a cache can lag, so only a quorum rejects a token.
  if (deps.passive) {
    const { records } = await deps.keyspace.passive.records.get(token.keys, { type: 'leader' });
    return isValid(records) ? records : confirm();
  }
  if (deps.defer === undefined) return confirm();
  const cached = await read({ type: 'leader', cached: true });
  if (!isValid(cached)) return confirm();
  deps.defer({
    conditions: cached.map((record) => ({ type: 'revision', key: record!.key, revision: record!.modRevision })),
    async verify(type) {
      if (type === 'any' && isValid(await read({ type }))) return;
      await confirm().catch((error: unknown) => {
        throw error instanceof TokenFault ? unauthorized() : error;
      });
    },
  });
  return cached;
}
