/** Pins the name and bytes of every operation of a replica, which consecutive releases must share. */
import { afterEach, expect, test, vi } from 'vitest';
import { encodeStateRequest, START } from '../../../../durable-objects/replica/chunks.ts';
import { encodeRowRequest } from '../../../../durable-objects/replica/repair.ts';
import { Replica } from '../../../../durable-objects/replica.ts';
import { writeBatch } from '../../../../src/protocol/batch.ts';
import { Writer } from '../../../../src/protocol/bytes.ts';
import { encodeProposal, proposalId } from '../../../../src/protocol/commands.ts';
import { type ListRequest, PLAIN_META } from '../../../../src/protocol/keyspace.ts';
import { encodeGet, encodeList, encodeWork } from '../../../../src/protocol/messages.ts';
import { encodeConditional, encodeProposalHead } from '../../../../src/protocol/nearby.ts';
import { encodeViewList } from '../../../../src/protocol/replica-view.ts';
import { encodeSeatRequest } from '../../../../src/protocol/seats.ts';
import { run, sleep } from './support/objects.ts';
import { at, TenantShard } from './support/tenant-shard.ts';

const KEY = '/registry/a/1000';
const GET = { keys: [KEY], consistency: { type: 'linearizable' }, maxBytes: 1000 } as const;
const LIST: ListRequest = { prefix: '/registry/a/', limit: 2, consistency: { type: 'linearizable' } };
const NONE = new Uint8Array();
/** They depend on the version of SQLite, or on the order of timers. */
const VOLATILE = /("(?:databaseBytes|usage|roundTrips|pending)":)(?:\d+|\[[^\]]*\]|\{[^}]*\}+)/g;

const json = (value: unknown): Uint8Array => new TextEncoder().encode(JSON.stringify(value));
const f64 = (value: number): Uint8Array => new Writer(8).f64(value).finish();

function proposal(serial: number): Uint8Array {
  const work = [{ loop: 'namespace', item: 'a' } as const];
  const put = { type: 'put', key: `/registry/b/${serial}`, value: json(serial), meta: PLAIN_META, work } as const;
  const id = proposalId(Date.now(), new Uint8Array(8).fill(serial));
  return encodeProposal(id, { conditions: [], operations: [put] }, undefined).slice();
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
  const send = async (id: number, name: string, body: Uint8Array): Promise<void> => {
    const response = await shard.objects.get(id)!.replica.call(name, body);
    lines.push(
      `${name}\n  > ${show(body)}\n  < ${name === 'peeksize' ? show(response.subarray(0, 2)) : show(response)}`,
    );
  };
  const exchange = async (): Promise<void> => {
    await send(1, 'propose', proposal(1));
    await send(1, 'proposeif', encodeConditional([{ key: '/registry/c', revision: 0 }], proposal(2)));
    const awaited = proposal(3);
    await Promise.all([
      send(2, 'outcome', encodeProposalHead(awaited)),
      shard.objects.get(1)!.replica.call('propose', awaited),
    ]);
    await sleep(500);
    for (const [id, prefix] of [
      [1, ''],
      [1, 'peek'],
      [2, 'near'],
    ] as const) {
      await send(id, `${prefix}get`, encodeGet({ ...GET, keys: [KEY] }));
      await send(id, `${prefix}list`, encodeList(LIST));
      await send(id, `${prefix}policy`, f64(0));
    }
    await send(1, 'peeklists', writeBatch([encodeList(LIST), encodeList(LIST)]));
    await send(1, 'work', encodeWork(2, { type: 'notOlderThan', revision: 1 }, 0));
    await send(1, 'openview', NONE);
    await send(1, 'listview', encodeViewList({ revision: 2, lastWriteAt: 0 }, LIST));
    await send(1, 'members', json({ action: 'show' }));
    await send(1, 'remind', Uint8Array.of(1));
    await send(1, 'seats', encodeSeatRequest({ isolate: 'i', claims: [{ level: 'l', seats: 10, wanted: 3 }] }));
    await send(1, 'sweep', f64(0));
    await send(1, 'row', encodeRowRequest({ place: 'log', id: 1 }));
    await send(1, 'state?from=2', encodeStateRequest({ stream: 0, from: { ...START, revision: 99 } }));
    await send(1, 'peeksize', NONE);
    await send(1, 'peekcounts', json(['/registry/a/']));
    await send(1, 'peekstanding', NONE);
    await send(1, 'peekstats', NONE);
    await send(1, 'status', NONE);
    await send(1, 'unknown', NONE);
    await send(2, 'propose', proposal(4));
    await send(3, 'join', json({ ...named, step: 'peek' }));
    await send(3, 'recover', json({ from: 1, recovery: { epoch: 2, survivor: 3, fencedThrough: 3, voters: [3] } }));
    await send(3, 'recover', json({ from: 0, recovery: { epoch: 2, survivor: 3, fencedThrough: 3, voters: [3] } }));
    await send(3, 'purge', json({ ...named, highestId: 3 }));
    await send(3, 'get', encodeGet({ ...GET, keys: [] }));
  };
  const first = calls.mock.calls.findIndex(([name]) => name.startsWith('raft'));
  const [name, frame] = calls.mock.calls[first]!;
  lines.push(`${name}\n  > ${show(frame)}\n  < ${show(await calls.mock.results[first]!.value)}`);
  await run(exchange());
  await expect(`${lines.join('\n')}\n`).toMatchFileSnapshot('wire-format.txt');
});
