import type { WorkQueue } from '../../src/controllers/runtime/work-queue.ts';
import { EpochEndedError } from '../../src/protocol/storage/epoch.ts';
import type { Keyspace, Operation } from '../../src/protocol/storage/keyspace.ts';

/** Removes finished rows from the outbox. */
export class Acknowledgements {
  /** By row id, the batch that is on its way. */
  readonly #sent = new Map<number, Promise<void>>();

  /** Resolves once all rows that are finished by now are removed. After an error they stay finished, for the next call. */
  async flush(queue: WorkQueue, keyspace: Keyspace): Promise<void> {
    const ids = queue.finished.filter((id) => !this.#sent.has(id));
    if (ids.length > 0) {
      const batch = remove(keyspace, ids)
        .then(() => queue.acknowledged(ids))
        .finally(() => {
          for (const id of ids) this.#sent.delete(id);
        });
      for (const id of ids) this.#sent.set(id, batch);
    }
    await Promise.all(new Set(this.#sent.values()));
  }
}

async function remove(keyspace: Keyspace, ids: readonly number[]): Promise<void> {
  const operations = ids.map((id): Operation => ({ type: 'done', id }));
  try {
    await keyspace.propose({ conditions: [], operations });
  } catch (error) {
    if (!(error instanceof EpochEndedError)) throw error;
  }
}
