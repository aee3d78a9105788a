import { expect, test } from 'vitest';
import { SharedRound } from '../../../src/keyspace/layers/shared-round.ts';
import { FutureRevisionError, type Keyspace, PLAIN_META } from '../../../src/protocol/storage/keyspace.ts';
import { memoryKeyspace } from '../../support/memory-keyspace.ts';

const LINEARIZABLE = { type: 'linearizable' } as const;
const put = (keyspace: Keyspace, key = '/registry/pods/a') =>
  keyspace.propose({ conditions: [], operations: [{ type: 'put', key, value: new Uint8Array(1), meta: PLAIN_META }] });

/** A shard at revision 1. `read` tells what the shard was asked for: a quorum, or a least revision. */
async function start(followsWrites = true) {
  const shard = memoryKeyspace();
  await put(shard);
  const state = { asked: [] as (number | 'quorum')[], isBehind: false };
  const get: Keyspace['get'] = async (keys, consistency) => {
    state.asked.push('revision' in consistency ? consistency.revision : 'quorum');
    if (state.isBehind && 'revision' in consistency) throw new FutureRevisionError(consistency.revision, 0);
    return shard.get(keys, consistency);
  };
  const round = new SharedRound(() => (followsWrites ? shard.latestRevision() : undefined));
  const keyspace = round.over({ get, propose: (batch) => shard.propose(batch) } as Keyspace);
  const read = (key = '/registry/pods/a') => keyspace.get([key], LINEARIZABLE).then(() => state.asked.splice(0).join());
  return { shard, round, keyspace, read, state };
}

test('only the first read needs a quorum, and later ones reflect the writes since', async () => {
  const { shard, keyspace, read } = await start();
  expect([await read(), await read()]).toEqual(['quorum', '1']);
  await put(keyspace);
  expect(await read()).toBe('2');
  await put(shard);
  expect(await read()).toBe('3');
});

test('a committed write is such a round', async () => {
  const { keyspace, read } = await start();
  await put(keyspace);
  expect(await read()).toBe('2');
});

test('a read that began before the round expired does not renew it', async () => {
  const { round, read } = await start();
  const early = read();
  round.expire();
  await early;
  expect([await read(), await read()]).toEqual(['quorum', '1']);
});

test('a lease always needs a quorum', async () => {
  const { read } = await start();
  await read();
  expect([await read('/registry/leases/a'), await read()]).toEqual(['quorum', '1']);
});

test('a replica that stays behind is replaced by a quorum', async () => {
  const { read, state } = await start();
  await read();
  state.isBehind = true;
  expect(await read()).toBe('1,quorum');
});

test('where writes cannot be followed, each write and each read of another shard ends the round', async () => {
  const { round, keyspace, read } = await start(false);
  expect(round.skip()).toBe(false);
  expect([await read(), await read()]).toEqual(['quorum', '1']);
  await put(keyspace);
  expect([await read(), await read()]).toEqual(['quorum', '2']);
  expect([await read('/registry/events/a'), await read()]).toEqual(['quorum', 'quorum']);
});
