/**
 * Orders the writes that add to one owner's use, in all isolates, without making them wait for each other.
 *
 * A write stores a reservation, reads the earlier reservations, and only then reads what is committed. So it counts every
 * earlier write at least once, and every later write counts it. It commits on condition that its reservation still exists,
 * which makes it safe for anyone to delete one.
 */

import { atRevision } from '../../protocol/storage/at-revision.ts';
import { putJson, touch } from '../../protocol/storage/json-record.ts';
import {
  type Batch,
  type Keyspace,
  PLAIN_META,
  type Revision,
  type StoredRecord,
} from '../../protocol/storage/keyspace.ts';
import { parseJsonBytes } from '../../util/json-bytes.ts';
import { eachRecord } from '../lifecycle/objects.ts';
import { deletesOf } from '../snapshots/writer.ts';
import { type Amounts, NOTHING } from './amounts.ts';

/** Removes the reservations of cancelled requests. */
const TTL_SECONDS = 120;

export interface Reserved extends Amounts {
  /** Of the Cluster, if the write creates it. */
  uid?: string | undefined;
}

export class Reservation {
  readonly #keyspace: Keyspace;
  readonly #ownerId: string;
  readonly #prefix: string;
  readonly #key: string;
  #revision: Revision = 0;
  #earlier: StoredRecord[] = [];

  constructor(keyspace: Keyspace, ownerId: string) {
    this.#keyspace = keyspace;
    this.#ownerId = ownerId;
    this.#prefix = `/gunwale/quotas/reserved/${ownerId}/`;
    this.#key = this.#prefix + crypto.randomUUID();
  }

  /** Returns what must commit with the write. */
  async reserve(amounts: Reserved): Promise<Batch> {
    const key = this.#key;
    const operations = [{ ...putJson(key, amounts), ttlSeconds: TTL_SECONDS }];
    const [result, fence] = await Promise.all([this.#keyspace.propose({ conditions: [], operations }), this.#fence()]);
    if (!result.ok) throw new TypeError('a batch without conditions was rejected');
    this.#revision = result.revisions[0]!;
    return {
      conditions: [{ type: 'exists', key }, ...fence.conditions],
      operations: [{ type: 'delete', key }, ...fence.operations],
    };
  }

  /** What earlier writes have reserved and not yet committed. */
  async earlier(): Promise<Reserved[]> {
    const all = await Array.fromAsync(eachRecord(this.#keyspace, { prefix: this.#prefix }));
    this.#earlier = all.filter(({ modRevision }) => modRevision < this.#revision);
    // An earlier release reserves fewer dimensions.
    return this.#earlier.map(({ value }) => ({ ...NOTHING, ...parseJsonBytes<Reserved>(value) }));
  }

  async revokeEarlier(): Promise<void> {
    await this.#keyspace.propose({ conditions: [], operations: deletesOf(this.#earlier) });
  }

  /** If this fails, the reservation is revoked or expires. */
  async release(): Promise<void> {
    await this.#keyspace
      .propose({ conditions: [], operations: [{ type: 'delete', key: this.#key }] })
      .catch(() => undefined);
  }

  /**
   * Earlier releases reserve nothing, and compare and swap one of 256 records instead. Rewriting it fails their writes.
   * Theirs clear its field, which fails ours.
   */
  async #fence(): Promise<Batch> {
    const key = `/gunwale/quotas/growth/${this.#ownerId.slice(0, 2)}`;
    const [record] = (await this.#keyspace.get([key], { type: 'linearizable' })).records;
    const stored = record?.meta.fields.epoch;
    const epoch = stored ?? String(record?.modRevision ?? 0);
    const operations = [{ ...touch(key), meta: { ...PLAIN_META, fields: { epoch } } }];
    if (stored === undefined)
      await this.#keyspace.propose({ conditions: [atRevision(key, record?.modRevision)], operations });
    return { conditions: [{ type: 'field', key, field: 'epoch', value: epoch }], operations };
  }
}
