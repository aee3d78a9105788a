import { describe, expect, it } from 'vitest';
import { policyPage } from '../../../../durable-objects/keyspace/list.ts';
import { PolicyLog } from '../../../../durable-objects/keyspace/policy-log.ts';
import { StateMachine } from '../../../../durable-objects/keyspace/state.ts';
import { encodeEntry, encodeProposal, KIND, proposalId } from '../../../../src/protocol/storage/commands.ts';
import type { Operation } from '../../../../src/protocol/storage/keyspace.ts';
import { decodeRecord } from '../../../../src/protocol/storage/records.ts';
import { MapStorage } from '../../../support/map-storage.ts';

const ROLES = '/registry/roles/a/';
const tag = { storageVersion: 'v1', schema: 0, typeMetaEnd: 1, resourceVersionAt: 1 };
const put = (key: string, bytes = 2): Operation => ({
  type: 'put',
  key,
  value: new Uint8Array(bytes),
  meta: { labels: {}, fields: {}, terms: [], tag },
});

/** A shard whose entries are applied as they come; each operation is a revision. */
function shard(storage = new MapStorage()) {
  let state = new StateMachine(storage);
  return {
    write: (...operations: Operation[]) => {
      const index = state.scalars.applied + 1;
      const id = new Uint8Array(8);
      new DataView(id.buffer).setFloat64(0, index);
      const payload = encodeProposal(proposalId(1, id), { conditions: [], operations }, undefined);
      state.apply(index, encodeEntry(KIND.batch, 1, payload));
    },
    restart: () => {
      state.flush();
      state = new StateMachine(storage);
    },
    /** Names of the roles that changed, those that are gone with a minus; undefined where that is not known. */
    since: (revision: number, pageBytes?: number) => {
      const { changed, ...page } = policyPage(state, revision, pageBytes);
      const names =
        changed &&
        [...changed].map(([key, record]) => (record ? decodeRecord(record).key : `-${key}`).replace(ROLES, ''));
      return { ...page, names };
    },
  };
}

describe('changes of policy', () => {
  it('are the records that changed after a revision, as they are now', () => {
    const { write, since } = shard();
    write(put(`${ROLES}x`), put('/registry/pods/a/p'), put(`${ROLES}y`));
    write(put(`${ROLES}x`), { type: 'delete', key: `${ROLES}y` });
    expect(since(0)).toEqual({ revision: 5, more: false, names: ['x', `-y`] });
    expect(since(4)).toEqual({ revision: 5, more: false, names: ['-y'] });
    write(put('/registry/pods/a/p'));
    expect(since(5)).toEqual({ revision: 5, more: false, names: [] });
  });

  it('come in pages that can be gone on from', () => {
    const { write, since } = shard();
    write(put(`${ROLES}x`, 100), put(`${ROLES}y`, 100), put(`${ROLES}z`, 100), put(`${ROLES}x`, 100));
    expect(since(0, 150)).toEqual({ revision: 2, more: true, names: ['x', 'y'] });
    expect(since(2, 150)).toEqual({ revision: 4, more: false, names: ['z', 'x'] });
  });

  it('are known from the start of the replica on', () => {
    const { write, restart, since } = shard();
    write(put(`${ROLES}x`), put(`${ROLES}y`));
    restart();
    expect(since(1)).toEqual({ revision: 2, more: false, names: undefined });
    expect(since(2)).toEqual({ revision: 2, more: false, names: [] });
    write(put(`${ROLES}z`));
    expect(since(2)).toEqual({ revision: 3, more: false, names: ['z'] });
  });

  it('are forgotten when there are very many', () => {
    const log = new PolicyLog(0);
    for (let revision = 1; revision <= 20_000; revision++) log.push({ key: 'k', revision });
    expect(log.after(0)).toBeUndefined();
    expect(log.after(19_990)).toHaveLength(10);
    expect(log.after(20_000)).toEqual([]);
  });
});
