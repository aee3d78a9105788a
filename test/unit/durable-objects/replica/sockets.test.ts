import { expect, it, vi } from 'vitest';
import { Frames } from '../../../../src/protocol/wire/frames.ts';
import { encodeSpec } from '../../../../src/protocol/wire/watch.ts';
import {
  decodeEnd,
  REPLY,
  REQUEST,
  readRecords,
  type StreamRecord,
  writeRecord,
} from '../../../../src/protocol/wire/watch-streams.ts';
import { watchQuota } from '../../../../src/util/watch-quota.ts';
import { pass, type Socket, WatchLink } from '../../../support/watch-link.ts';
import { PODS } from '../keyspace/watch-support.ts';

function openOfNode(id: number): StreamRecord {
  const selector = { labels: [], fields: [{ op: 'in' as const, key: 'spec.nodeName', values: [`node-${id}`] }] };
  return {
    id,
    kind: REQUEST.open,
    body: encodeSpec({ prefix: PODS, selector, start: { type: 'after', revision: 0 } }),
  };
}

/** The Worker's end of a shared socket, without the Worker's client. */
function dial({ replica }: WatchLink) {
  const socket = replica.accept(true).webSocket as unknown as Socket;
  const [replies, closes]: [StreamRecord[], number[]] = [[], []];
  socket.onMessage = (data) => readRecords(new Uint8Array(data as ArrayBuffer)).map((reply) => replies.push(reply));
  socket.onClose = (code) => closes.push(code);
  const send = async (records: StreamRecord[]): Promise<void> => {
    const frames = new Frames();
    for (const record of records) writeRecord(frames, record);
    for (const frame of frames.take()) socket.send(frame);
    await pass(5_000);
  };
  return { socket, send, replies, closes };
}

it('frames do not wait for a clock that has stepped back', () => {
  const { replica } = new WatchLink();
  for (const step of [0, -3_600_000]) {
    vi.setSystemTime(Date.now() + step);
    replica.wake();
    vi.advanceTimersByTime(1_000);
    expect(replica.timers).toBe(0);
  }
});

it('ends every watch when it loses its leader, also those that have not started', async () => {
  const link = new WatchLink();
  const [started, starting] = [dial(link), dial(link)];
  await started.send([openOfNode(1)]);
  link.barrier = () => new Promise(() => undefined);
  await starting.send([openOfNode(1)]);
  link.replica.dismiss();
  await pass(100);
  expect([started.closes, starting.closes, link.hub.size]).toEqual([[1012], [1012], 0]);
});

it('rejects the watches beyond its quota, counts those that wait, and frees it with the socket', async () => {
  const link = new WatchLink();
  link.barrier = () => new Promise(() => undefined);
  const first = dial(link);
  const large = (id: number) => ({
    ...openOfNode(id),
    body: encodeSpec({ prefix: 'x'.repeat(1e6), start: { type: 'after', revision: 0 } }),
  });
  await first.send(Array.from({ length: 20 }, (_, i) => large(i + 1)));
  expect(first.replies.map(({ id, kind, body }) => [id, kind, decodeEnd(body).status])).toEqual(
    [19, 20].map((id) => [id, REPLY.end, 'overloaded']),
  );
  first.socket.close();
  await pass(100);
  expect(watchQuota.heldBy('').bytes).toBe(0);
});

it('reads for only a part of the watches that one message opens, and for the others in later turns', async () => {
  const link = new WatchLink();
  link.put('x/pod', { fields: { 'spec.nodeName': 'other' } });
  const history = vi.spyOn(link.state.historyIndex, 'narrow');
  const wake = vi.spyOn(link.replica, 'wake').mockImplementation(() => undefined);
  await dial(link).send(Array.from({ length: 1_000 }, (_, i) => openOfNode(i + 1)));
  expect(history.mock.calls.length).toBeLessThanOrEqual(128);
  wake.mockRestore();
  link.replica.wake();
  await pass(1_000);
  expect(history).toHaveBeenCalledTimes(1_000);
});

it.each([
  ['an unknown kind', { ...openOfNode(2), kind: 9 }],
  ['a truncated spec', { ...openOfNode(2), body: openOfNode(2).body.slice(0, 5) }],
  ['an id that is in use', openOfNode(1)],
])('closes only the socket that sends %s', async (_, record) => {
  const link = new WatchLink();
  const [good, bad] = [dial(link), dial(link)];
  await good.send([openOfNode(1)]);
  await bad.send([openOfNode(1), record]);
  expect([good.closes, bad.closes, link.hub.size]).toEqual([[], [1002], 1]);
});
