/** Readings wait in `system` while the ledger is unreachable, so that no change or deletion of a cluster waits for it. */

import type { Deployment } from '../../apiserver/tenants/tenant.ts';
import { CircuitBreaker } from '../../protocol/circuit-breaker.ts';
import { logPlatformError } from '../../protocol/platform-errors.ts';
import { LEDGER_NAME, type LedgerClient, type Reading } from '../../protocol/services/usage.ts';
import { putJson } from '../../protocol/storage/json-record.ts';
import { within } from '../../protocol/within.ts';
import { parseJsonBytes } from '../../util/json-bytes.ts';
import type { StepResult } from '../operations.ts';

const PREFIX = '/gunwale/unsent-usage/';
const TIMEOUT_MS = 3_000;
export const RETRY_MS = 60_000;
const READINGS_PER_RUN = 20;

const breakers = new WeakMap<Deployment, CircuitBreaker>();

/** As `ledger.record`, but undefined if the ledger is unreachable. */
export function tryRecord(
  deployment: Deployment,
  ledger: LedgerClient,
  reading: Reading,
): Promise<boolean | undefined> {
  const breaker = breakers.get(deployment) ?? new CircuitBreaker(RETRY_MS / 2);
  breakers.set(deployment, breaker);
  return breaker
    .call(LEDGER_NAME, () => within(TIMEOUT_MS, ledger.record(reading)))
    .catch((error: unknown) => void logPlatformError('recording usage', error));
}

/** The first reading stays: a repeated deletion finds the replicas erased. */
export async function keepUnsent({ system }: Deployment, reading: Reading): Promise<void> {
  const key = PREFIX + reading.uid;
  await system.keyspace().propose({
    conditions: [{ type: 'absent', key }],
    operations: [{ ...putJson(key, reading), work: [{ loop: 'cluster', item: system.ref.name }] }],
  });
}

export async function sendUnsent(deployment: Deployment, ledger: LedgerClient): Promise<StepResult> {
  const [keyspace, now] = [deployment.system.keyspace(), deployment.now().getTime()];
  const { records, more } = await keyspace.list({
    prefix: PREFIX,
    limit: READINGS_PER_RUN,
    consistency: { type: 'linearizable' },
  });
  for (const { key, value } of records) {
    const reading = parseJsonBytes<Reading>(value);
    if ((await tryRecord(deployment, ledger, reading)) === undefined) return { dueAt: now + RETRY_MS };
    await keyspace.propose({ conditions: [], operations: [{ type: 'delete', key }] });
  }
  return more ? { dueAt: now } : {};
}
