/** Moves a cluster to a new data key. Its progress is a record in the cluster, and every phase can be repeated. */

import { keyVersionOf, withNewKey } from '../../apiserver/tenants/encryption/settings.ts';
import { ifAbsent } from '../../apiserver/tenants/settings.ts';
import type { Tenant } from '../../apiserver/tenants/tenant.ts';
import { putJson, readJson } from '../../protocol/storage/json-record.ts';
import { type Operation, REGISTRY_PREFIX, type StoredRecord } from '../../protocol/storage/keyspace.ts';
import { parseJsonBytes } from '../../util/json-bytes.ts';
import { ENCRYPTION_KEY } from '../operation-state.ts';
import type { StepResult } from '../operations.ts';
import { commitTo } from '../snapshots/writer.ts';
import type { Eraser } from './erase.ts';
import { rewritePage } from './rewrite.ts';

type Progress =
  | { phase: 'rewrite'; version: number; hadPlaintext: boolean; count: number; cursor?: string }
  | { phase: 'compact'; version: number; hadPlaintext: boolean }
  | { phase: 'sweep'; logIndex: number }
  | { phase: 'replace'; upToId: number };

export interface Advance extends StepResult {
  /** Only the replicas can make progress now. */
  waiting?: true;
}

function store(progress: Progress | undefined): Operation {
  if (progress === undefined) return { type: 'delete', key: ENCRYPTION_KEY };
  return putJson(ENCRYPTION_KEY, progress);
}

export const isMigrating = async (tenant: Tenant): Promise<boolean> =>
  (await readJson(tenant.keyspace(), ENCRYPTION_KEY).catch(ifAbsent)) !== undefined;

/** One bounded step toward data key `version`, through a fenced handle. A migration in progress finishes first. */
export async function advanceMigration(tenant: Tenant, version: number, eraser: Eraser): Promise<Advance> {
  const [record] = (await tenant.keyspace().get([ENCRYPTION_KEY], { type: 'linearizable' })).records;
  if (record === undefined) return begin(tenant, version);
  const { next, ...result } = await runPhase(tenant, record, eraser);
  if (!result.waiting) await commitTo(tenant)([store(next)]);
  return { pending: 'finishing the encryption', ...result };
}

/** The key and the progress record commit together: whatever was written after that record's creation uses the key. */
async function begin(tenant: Tenant, version: number): Promise<Advance> {
  const keyVersion = keyVersionOf((await tenant.settings())?.encryption);
  if (keyVersion >= version) return { status: { encryption: { keyVersion, migrating: false } } };
  await tenant.updateSettings(
    (stored) => ({ ...stored, encryption: withNewKey(stored.encryption, version) }),
    [store({ phase: 'rewrite', version, hadPlaintext: keyVersion === 0, count: 0 })],
  );
  return { pending: 'encrypting Secrets' };
}

async function runPhase(tenant: Tenant, record: StoredRecord, eraser: Eraser): Promise<Advance & { next?: Progress }> {
  const progress = parseJsonBytes<Progress>(record.value);
  switch (progress.phase) {
    case 'rewrite': {
      const page = await rewritePage(tenant.keyspace(), record.createRevision, progress.cursor);
      const next = { ...progress, cursor: page.cursor, count: progress.count + page.count };
      const pending = `encrypting Secrets: ${next.count} done`;
      return { pending, next: page.cursor === undefined ? { ...next, phase: 'compact' } : next };
    }
    case 'compact':
      await tenant.keyspace().propose({ conditions: [], operations: [{ type: 'compact', key: REGISTRY_PREFIX }] });
      if (progress.hadPlaintext) return { next: { phase: 'sweep', logIndex: (await eraser.members()).applied } };
      await dropKeysBefore(tenant, progress.version);
      return {};
    case 'sweep': {
      const left = await eraser.sweep(progress.logIndex);
      if (left.length > 0) return { waiting: true, pending: `deleting old history on replicas ${left.join(', ')}` };
      return { next: { phase: 'replace', upToId: (await eraser.members()).highestId } };
    }
    case 'replace': {
      const { pending, status, error } = await eraser.replace(progress.upToId);
      if (error !== undefined) throw new Error(error);
      if (pending === undefined) return { status };
      return { status, waiting: true, pending: `replacing the replicas that held plaintext: ${pending}` };
    }
  }
}

async function dropKeysBefore(tenant: Tenant, version: number): Promise<void> {
  await tenant.updateSettings((stored) => ({
    ...stored,
    encryption: { keys: stored.encryption!.keys.filter(({ id }) => id >= version) },
  }));
}
