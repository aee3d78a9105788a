import { describe, expect, it } from 'vitest';
import { StateMachine } from '../../../../durable-objects/keyspace/state.ts';
import type { Sql } from '../../../../durable-objects/replica/sql/sql.ts';
import { SqlStorage } from '../../../../durable-objects/replica/sql/storage.ts';
import { encodeEntry, encodeProposal, KIND, proposalId } from '../../../../src/protocol/storage/commands.ts';
import type { Operation } from '../../../../src/protocol/storage/keyspace.ts';
import { memorySql, transactionSync } from '../../../support/sqlite.ts';
import { liveKeys } from '../../../support/whole-page.ts';

const RANGE = { from: '/registry/events/', end: '/registry/events0' };
const tag = { storageVersion: 'v1', schema: 0, typeMetaEnd: 1, resourceVersionAt: 2 };

/** A database that refuses every write but the next few. */
function filling(room: number): { sql: Sql; transaction: (write: () => void) => void; empty: () => void } {
  const whole = memorySql();
  let left = room;
  const sql: Sql = {
    exec(query, ...bindings) {
      if (/^\s*(INSERT|DELETE|UPDATE)/.test(query) && left-- <= 0) throw new Error('database or disk is full');
      return whole.exec(query, ...bindings);
    },
  };
  return {
    sql,
    transaction: (write) => transactionSync(whole, write),
    empty: () => {
      left = Number.POSITIVE_INFINITY;
    },
  };
}

function entries(): Uint8Array[] {
  return ['a', 'b', 'a'].map((name, i) => {
    const meta = { labels: { name }, fields: {}, terms: [`t:${name}`], tag };
    const operations: Operation[] = [
      { type: 'put', key: RANGE.from + name, value: new Uint8Array([i]), meta, ttlSeconds: 60 },
    ];
    const id = proposalId(1_000, new Uint8Array(8).fill(i));
    return encodeEntry(KIND.batch, 1_000, encodeProposal(id, { conditions: [], operations }, undefined));
  });
}

describe('a disk that fills while a read writes out what it needs', () => {
  it.each(Array.from({ length: 10 }, (_, room) => room))('takes all of it or nothing: after %i writes', (room) => {
    const { sql, transaction, empty } = filling(room);
    const open = () => new StateMachine(new SqlStorage(sql), undefined, transaction);
    let state = open();
    for (const [i, entry] of entries().entries()) state.apply(i + 1, entry);
    try {
      state.work(1);
    } catch {
      // Built anew from disk, as a replica whose disk failed.
      empty();
      state = open();
      expect(state.scalars.applied).toBe(0);
      for (const [i, entry] of entries().entries()) state.apply(i + 1, entry);
    }
    empty();
    state.flush();
    expect(liveKeys(open()).map(({ revision }) => revision)).toEqual([3, 2]);
  });
});
