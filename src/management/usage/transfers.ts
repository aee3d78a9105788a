/**
 * Counts what management operations read and write, which no request of the cluster accounts for. A clone pays for its
 * copy, and its source for a version check.
 */

import type { Deployment, Tenant } from '../../apiserver/tenants/tenant.ts';
import { shardSize } from '../../keyspace/admin/size.ts';
import { prefixesOf, type ShardSpec } from '../../keyspace/shared/shards.ts';
import { wrap } from '../../keyspace/shared/view.ts';
import { logPlatformError } from '../../protocol/platform-errors.ts';
import { ledgerClient, type Transfer } from '../../protocol/services/usage.ts';
import { type Keyspace, type ListPage, REGISTRY_PREFIX } from '../../protocol/storage/keyspace.ts';

/** A cancelled request runs no `finally`, so a count is also sent when it has grown by this much, and by an eighth. */
const REPORT_BYTES = 512 << 10;

/** `tenant` pays. */
interface Payer {
  deployment: Deployment;
  tenant: Tenant;
}

export class TransferMeter {
  readonly #payer: Payer;
  #unsent: Transfer = { bytes: 0, records: 0, copiedRecords: 0 };
  #sentBytes = 0;

  constructor({ deployment, tenant }: Payer) {
    this.#payer = { deployment, tenant };
  }

  add({ bytes = 0, records = 0, copiedRecords = 0 }: Partial<Transfer>): void {
    this.#unsent.bytes += bytes;
    this.#unsent.records += records;
    this.#unsent.copiedRecords += copiedRecords;
    if (this.#unsent.bytes >= Math.max(REPORT_BYTES, this.#sentBytes / 8)) this.flush();
  }

  /** In the background: an operation neither waits for the ledger nor fails with it. */
  flush(): void {
    const [{ deployment, tenant }, unsent] = [this.#payer, this.#unsent];
    if (unsent.bytes + unsent.records === 0) return;
    this.#sentBytes += unsent.bytes;
    this.#unsent = { bytes: 0, records: 0, copiedRecords: 0 };
    const sent = ledgerClient(deployment.env)?.record({
      uid: tenant.ref.uid,
      transfer: { ...unsent, id: crypto.randomUUID() },
    });
    if (sent) deployment.keep(sent.catch((error: unknown) => logPlatformError('reporting a transfer', error)));
  }

  /** A handle whose lists and writes of API objects are counted. */
  over(tenant: Tenant): Tenant {
    return tenant.withLayer((records) => this.#counting(records));
  }

  /** Counts a file as it is read. */
  async *file(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void> {
    for await (const chunk of chunks) {
      this.add({ bytes: chunk.length });
      yield chunk;
    }
  }

  #counting(keyspace: Keyspace): Keyspace {
    const count = (all: { key: string; value?: Uint8Array }[]): void => {
      const objects = all.filter(({ key }) => key.startsWith(REGISTRY_PREFIX));
      this.add({ records: objects.length, bytes: objects.reduce((sum, { value }) => sum + (value?.length ?? 0), 0) });
    };
    return wrap(keyspace, {
      async list(request) {
        const page = await keyspace.list(request);
        count(page.records);
        return page;
      },
      propose(batch, policyRevision) {
        count(batch.operations.filter((operation) => operation.type === 'put' || operation.type === 'delete'));
        return keyspace.propose(batch, policyRevision);
      },
    });
  }
}

export function recordTransfer(payer: Payer, transfer: Partial<Transfer>): void {
  const meter = new TransferMeter(payer);
  meter.add(transfer);
  meter.flush();
}

/** Charges a new replica's copy of the database. Never throws. */
export async function recordCopy(payer: Payer, side?: ShardSpec): Promise<void> {
  const { deployment, tenant } = payer;
  const count = (prefix: string): Promise<ListPage> =>
    tenant.keyspace().list({ prefix, mainOnly: !side, limit: 1, consistency: { type: 'linearizable' } });
  try {
    const [bytes, ...pages] = await Promise.all([
      shardSize(deployment.env, { ...tenant.ref, ...(side && { shard: side.name, members: side.replicas }) }),
      ...(side ? prefixesOf(side) : [REGISTRY_PREFIX]).map(count),
    ]);
    const records = pages.reduce((sum, page) => sum + page.records.length + (page.remaining ?? 0), 0);
    recordTransfer(payer, { bytes, records, copiedRecords: records });
  } catch (error) {
    logPlatformError('measuring a move', error);
  }
}

/** Charges what `act` reads and writes through the handle that it gets. */
export function metered<T>(payer: Payer, act: (tenant: Tenant) => Promise<T>): Promise<T> {
  const meter = new TransferMeter(payer);
  return act(meter.over(payer.tenant)).finally(() => meter.flush());
}
