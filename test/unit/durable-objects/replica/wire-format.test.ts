/** Pins the name and bytes of every operation of a replica, which consecutive releases must share. */

import { afterEach, expect, test, vi } from 'vitest';
import { encodeStateRequest, START } from '../../../../durable-objects/replica/driver/transfer/chunks.ts';
import { Replica } from '../../../../durable-objects/replica.ts';
import { encodeProposal, proposalId } from '../../../../src/protocol/storage/commands.ts';
import { type ListRequest, PLAIN_META } from '../../../../src/protocol/storage/keyspace.ts';
import type { GetRequest } from '../../../../src/protocol/wire/messages.ts';
import { OPERATIONS, type ReplicaOperation } from '../../../../src/protocol/wire/operations.ts';
import { jsonBytes } from '../../../../src/util/json-bytes.ts';
import { run, sleep } from './support/objects.ts';
import { at, TenantShard } from './support/tenant-shard.ts';

const KEY = '/registry/a/1000';
const GET: GetRequest = { keys: [KEY], consistency: { type: 'linearizable' }, maxBytes: 1000 };
const LIST: ListRequest = { prefix: '/registry/a/', limit: 2, consistency: { type: 'linearizable' } };
/** They depend on the version of SQLite, or on the order of timers. */
const VOLATILE = /("(?:databaseBytes|usage|roundTrips|pending)":)(?:\d+|\[[^\]]*\]|\{[^}]*\}+)/g;

function proposal(serial: number): Uint8Array {
  const work = [{ loop: 'namespace', item: 'a' } as const];
  const put = { type: 'put', key: `/registry/b/${serial}`, value: jsonBytes(serial), meta: PLAIN_META, work } as const;
  const id = proposalId(Date.now(), new Uint8Array(8).fill(serial));
  // With `returnsPrevious` the bytes are those of release 0.3.0.
  const returnsPrevious = serial < 4 || undefined;
  return encodeProposal(id, { conditions: [], operations: [put], returnsPrevious }, undefined).slice();
}

/** Printable ASCII as it is, and other bytes as `%XX`. */
const show = (bytes: Uint8Array): string =>
  Buffer.from(bytes)
    .toString('latin1')
    .replace(/[^ -$&-~]/g, (byte: string) => `%${Buffer.from(byte, 'latin1').toString('hex')}`)
    .replace(VOLATILE, '$1*');

afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
  vi.unstubAllGlobals();
});

test('every operation keeps its name, and the bytes of its request and response', async () => {
  vi.useFakeTimers({ now: Date.UTC(2027, 0, 1) });
  let tokens = 0;
  vi.spyOn(Math, 'random').mockReturnValue(0.5);
  vi.spyOn(crypto, 'randomUUID').mockImplementation(() => `0-0-0-0-${++tokens}`);
  vi.spyOn(crypto, 'getRandomValues').mockImplementation((array) => array);
  const calls = vi.spyOn(Replica.prototype, 'call');
  const shard = new TenantShard('wnam enam weur', { GUNWALE_PLACEMENT: JSON.stringify(at('wnam enam weur')) });
  shard.ref.uid = 'default';
  await run(shard.write().then(() => sleep(1_000)));
  const named = { tenant: shard.ref.uid, shard: 'main', id: 3 };
  const lines: string[] = [];
  const sent = new Set<string>([OPERATIONS.raft.name]);
  const sendBytes = async (id: number, name: string, body: Uint8Array): Promise<void> => {
    const response = await shard.objects.get(id)!.replica.call(name, body);
    lines.push(`${name}\n  > ${show(body)}\n  < ${show(name === 'peeksize' ? response.subarray(0, 2) : response)}`);
  };
  const send = <Request>(
    id: number,
    operation: ReplicaOperation<Request, unknown>,
    request: NoInfer<Request>,
    query = '',
  ) => {
    sent.add(operation.name);
    return sendBytes(id, operation.name + query, operation.request.encode(request));
  };
  const exchange = async (): Promise<void> => {
    await send(1, OPERATIONS.propose, proposal(1));
    await send(1, OPERATIONS.proposeIf, {
      preconditions: [{ key: '/registry/c', revision: 0 }],
      proposal: proposal(2),
    });
    const awaited = proposal(3);
    await Promise.all([send(2, OPERATIONS.outcome, awaited), shard.objects.get(1)!.replica.call('propose', awaited)]);
    await sleep(500);
    for (const [id, get, list, policy] of [
      [1, 'get', 'list', 'policy'],
      [1, 'passiveGet', 'passiveList', 'passivePolicy'],
      [2, 'nearbyGet', 'nearbyList', 'nearbyPolicy'],
    ] as const) {
      await send(id, OPERATIONS[get], GET);
      await send(id, OPERATIONS[list], LIST);
      await send(id, OPERATIONS[policy], 0);
    }
    await send(1, OPERATIONS.passiveLists, [LIST, LIST].map(OPERATIONS.passiveList.request.encode));
    await send(1, OPERATIONS.work, { limit: 2, consistency: { type: 'notOlderThan', revision: 1 } });
    await send(1, OPERATIONS.openView, undefined);
    await send(1, OPERATIONS.listView, { view: { revision: 2, lastWriteAt: 0 }, request: LIST });
    await send(1, OPERATIONS.members, { action: 'show' });
    await send(1, OPERATIONS.remind, true);
    await send(1, OPERATIONS.seats, { isolate: 'i', claims: [{ level: 'l', seats: 10, wanted: 3 }] });
    await send(1, OPERATIONS.sweep, 0);
    await send(1, OPERATIONS.row, { place: 'log', id: 1 });
    await send(1, OPERATIONS.state, encodeStateRequest({ stream: 0, from: { ...START, revision: 99 } }), '?from=2');
    await send(1, OPERATIONS.size, undefined);
    await send(1, OPERATIONS.counts, ['/registry/a/']);
    await send(1, OPERATIONS.standing, undefined);
    await send(1, OPERATIONS.stats, undefined);
    await send(1, OPERATIONS.status, undefined);
    await sendBytes(1, 'unknown', new Uint8Array());
    await send(2, OPERATIONS.propose, proposal(4));
    await send(3, OPERATIONS.join, { ...named, step: 'peek' });
    const recovery = { epoch: 2, survivor: 3, fencedThrough: 3, voters: [3] };
    for (const from of [1, 0]) await send(3, OPERATIONS.recover, { from, recovery });
    await send(3, OPERATIONS.purge, { ...named, highestId: 3 });
    await send(3, OPERATIONS.get, { ...GET, keys: [] });
  };
  const first = calls.mock.calls.findIndex(([name]) => name.startsWith('raft'));
  const [name, frame] = calls.mock.calls[first]!;
  lines.push(`${name}\n  > ${show(frame)}\n  < ${show(await calls.mock.results[first]!.value)}`);
  await run(exchange());
  expect([...sent].sort()).toEqual(
    Object.values(OPERATIONS)
      .map((operation) => operation.name)
      .sort(),
  );
  await expect(`${lines.join('\n')}\n`).toMatchFileSnapshot('wire-format.txt');
});

test('exactly the operations that earlier releases treat as passive are passive', () => {
  for (const { name, isPassive } of Object.values(OPERATIONS)) expect(isPassive, name).toBe(name.startsWith('peek'));
});
