/** Tells a long-running request when its issued credential ends. The requests of an isolate share one watch of its record. */

import type { Keyspace, WatchStream } from '../../protocol/storage/keyspace.ts';
import { credentialKey, type IssuedCredential } from '../policy/issued-credentials.ts';

/** Settles when the credential is revoked, when no replica can report that any more, or when `signal` is aborted. */
export async function revocationOf(
  { id, revision }: IssuedCredential,
  keyspace: Keyspace,
  signal: AbortSignal,
): Promise<void> {
  const start = { type: 'initial', consistency: { type: 'notOlderThan', revision } } as const;
  let outcome: Outcome;
  do outcome = await outcomeOf(await keyspace.watch({ prefix: credentialKey(id), start }, signal));
  while (outcome === 'compacted');
}

type Outcome = 'revoked' | 'compacted' | 'closed';

async function outcomeOf(stream: WatchStream): Promise<Outcome> {
  let exists = false;
  try {
    for (let events = await stream.next(); events !== undefined; events = await stream.next()) {
      for (const { type } of events) {
        exists ||= type === 'added';
        if (type === 'compacted') return type;
        if (type === 'deleted' || (type === 'synced' && !exists)) return 'revoked';
      }
    }
    return 'closed';
  } finally {
    stream.close();
  }
}
