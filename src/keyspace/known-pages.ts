import { LRUCache } from 'lru-cache';
import type { ListPage } from '../protocol/keyspace.ts';

/** Memory that a record takes besides its bytes, roughly. */
const RECORD_OVERHEAD = 500;

/**
 * Pages of lists as they were read last, with the answers made of them, by what they were asked for. None is answered
 * without asking the shard whether it is the same still; that spares reading, moving and encoding it again.
 */
export class KnownPages extends LRUCache<string, ListPage> {
  /** At most `limit` bytes of records are kept, and about as many of answers in each form that was asked for. */
  constructor(limit: number) {
    super({
      maxSize: limit,
      sizeCalculation: ({ records }) =>
        records.reduce((sum, { value }) => sum + value.length + RECORD_OVERHEAD, RECORD_OVERHEAD),
    });
  }
}
