import type { Command } from '../../../../src/protocol/storage/commands.ts';
import { isSensitiveKey } from '../../../../src/protocol/storage/encrypted-value.ts';
import { SETTINGS_KEY } from '../../../../src/protocol/storage/keyspace.ts';
import { Reader } from '../../../../src/protocol/wire/bytes.ts';
import type { StateMachine } from '../../../keyspace/state.ts';

/**
 * An isolate that has not seen a cluster's first data key proposes plaintext. The proposal fails on its last condition, but
 * only once it is in the log, so the leader zeroes those values in place. The settings record is never deleted and its
 * revision only rises, so the condition cannot become true again. The entry is still appended, because it may be the retry
 * of a committed proposal and must get that outcome.
 */
export function zeroStaleSecrets(state: Pick<StateMachine, 'get'>, command: Command): void {
  if (command.kind !== 'batch') return;
  const condition = command.conditions.at(-1);
  if (condition?.key !== SETTINGS_KEY || (condition.type !== 'revision' && condition.type !== 'absent')) return;
  const expected = condition.type === 'revision' ? condition.revision : 0;
  if ((state.get(SETTINGS_KEY)?.revision ?? 0) <= expected) return;
  for (const operation of command.operations) {
    if (operation.type !== 'put' || !isSensitiveKey(operation.key)) continue;
    // A body is the key, the metadata and the value.
    const reader = new Reader(operation.body);
    reader.skip();
    reader.skip();
    reader.rest().fill(0);
  }
}
