/** Moves a cluster to a new data key. Its progress is a record in the cluster, and every phase can be repeated. */
import { type Operation, PLAIN_META, REGISTRY_PREFIX, type StoredRecord } from '../../../protocol/keyspace.ts';
import { keyVersionOf, withNewKey } from '../../tenants/encryption/settings.ts';
import type { Tenant } from '../../tenants/tenant.ts';
import type { StepResult } from '../operations.ts';
import type { Eraser } from './erase.ts';
import { rewritePage } from './rewrite.ts';

const PROGRESS_KEY = '/gunwale/encryption';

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
  if (progress === undefined) return { type: 'delete', key: PROGRESS_KEY };
  return {
    type: 'put',
    key: PROGRESS_KEY,
    value: new TextEncoder().encode(JSON.stringify(progress)),
    meta: PLAIN_META,
  };
}

/** One bounded step toward data key `version`. A migration in progress finishes first. */
export async function advanceMigration(tenant: Tenant, version: number, eraser: Eraser): Promise<Advance> {
  const [record] = (await tenant.keyspace().get([PROGRESS_KEY], { type: 'linearizable' })).records;
  if (record === undefined) return begin(tenant, version);
  const { next, ...result } = await runPhase(tenant, record, eraser);
  if (!result.waiting) {
    const condition = { type: 'revision', key: PROGRESS_KEY, revision: record.modRevision } as const;
    await tenant.keyspace().propose({ conditions: [condition], operations: [store(next)] });
  }
  return { pending: 'finishing the encryption', ...result };
}

/** The key and the progress record commit together: whatever was written after that record's creation uses the key. */
async function begin(tenant: Tenant, version: number): Promise<Advance> {
  const keyVersion = keyVersionOf((await tenant.settings())?.encryption);
  if (keyVersion >= version) return { status: { encryption: { keyVersion, migrating: false } } };
  await tenant.updateSettings(
    (stored) => {
      if (keyVersionOf(stored.encryption) !== keyVersion) throw new Error('the data key was changed concurrently');
      return { ...stored, encryption: withNewKey(stored.encryption, version) };
    },
    [store({ phase: 'rewrite', version, hadPlaintext: keyVersion === 0, count: 0 })],
  );
  return { pending: 'encrypting Secrets' };
}

async function runPhase(tenant: Tenant, record: StoredRecord, eraser: Eraser): Promise<Advance & { next?: Progress }> {
  const progress = JSON.parse(new TextDecoder().decode(record.value)) as Progress;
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
      const { pending, status } = await eraser.replace(progress.upToId);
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
