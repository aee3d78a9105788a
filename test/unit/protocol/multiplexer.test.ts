import { randomBytes } from 'node:crypto';
import { setImmediate as tick } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { INITIAL_WINDOW, Multiplexer, ProtocolError, type Stream } from '../../../src/protocol/wire/multiplexer.ts';

function connect(serve: (stream: Stream, head: unknown) => void) {
  const counts = { toServer: 0, toAgent: 0 };
  const agent: Multiplexer = new Multiplexer((frame) => {
    counts.toServer += frame.length;
    queueMicrotask(() => server.receive(frame));
  }, serve);
  const server: Multiplexer = new Multiplexer((frame) => {
    counts.toAgent += frame.length;
    queueMicrotask(() => agent.receive(frame));
  });
  return { server, agent, counts };
}

async function* chunksOf(bytes: Uint8Array, size: number) {
  for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
}

async function* endless() {
  for (;;) yield new Uint8Array(10_000);
}

const readAll = async (stream: Stream) => Buffer.concat(await Array.fromAsync(stream.body));

test.each([1, 1000, 300_000])(
  'carries both directions whole in chunks of %i bytes, and forgets the stream',
  async (size) => {
    const sent = randomBytes(size === 1 ? 3000 : 3_000_000);
    const { server, agent } = connect((stream, head) => {
      stream.sendHead({ echo: head });
      void stream.sendBody(stream.body);
    });
    const stream = server.open({ method: 'POST' });
    void stream.sendBody(chunksOf(sent, size));
    expect(await stream.head).toEqual({ echo: { method: 'POST' } });
    expect((await readAll(stream)).equals(sent)).toBe(true);
    await tick();
    expect([server.size, agent.size]).toEqual([0, 0]);
  },
);

test('a stream that nobody reads gets one window, and blocks no other', async () => {
  const { server, counts } = connect((stream, head) => {
    void stream.sendBody((head as { endless: boolean }).endless ? endless() : chunksOf(new Uint8Array(5e6), 65_536));
  });
  const stalled = server.open({ endless: true });
  await tick();
  expect(counts.toServer).toBeGreaterThan(INITIAL_WINDOW / 2);
  expect(counts.toServer).toBeLessThanOrEqual(INITIAL_WINDOW);
  expect(await readAll(server.open({ endless: false }))).toHaveLength(5e6);
  stalled.reset('done');
});

test('the windows of streams that stall after a fast start stay within a shared budget', async () => {
  const { server, counts } = connect((stream) => void stream.sendBody(endless()));
  let read = 0;
  for (let i = 0; i < 30; i++) {
    const reader = server.open({}).body.getReader();
    for (const until = read + 2e6; read < until; await tick()) read += (await reader.read()).value!.length;
  }
  const unread = counts.toServer - read;
  expect(unread).toBeGreaterThan(30 * INITIAL_WINDOW);
  expect(unread).toBeLessThan((8 << 20) + 30 * INITIAL_WINDOW + 100_000);
  server.close('done');
});

test('cancelling a body resets the stream at the other end', async () => {
  let signal!: AbortSignal;
  const { server, agent } = connect((stream) => {
    ({ signal } = stream);
    void stream.sendBody(endless());
  });
  await server.open({}).body.cancel();
  await tick();
  expect([signal.aborted, server.size, agent.size]).toEqual([true, 0, 0]);
});

test('a body that breaks off is an error and not an end', async () => {
  async function* failing() {
    yield Uint8Array.of(1);
    throw new Error('lost');
  }
  const { server } = connect((stream) => void stream.sendBody(failing()));
  await expect(readAll(server.open({}))).rejects.toThrow('unexpected EOF');
});

test('a closed connection fails its streams', async () => {
  const { server } = connect(() => undefined);
  const stream = server.open({});
  server.close('its agent disconnected');
  await expect(stream.head).rejects.toThrow('its agent disconnected');
  await expect(readAll(stream)).rejects.toThrow('its agent disconnected');
});

test('rejects frames that break the protocol', () => {
  let id!: Uint8Array;
  const server = new Multiplexer((frame) => {
    id = frame.subarray(1, 5);
  });
  server.open({});
  const frame = (type: number, payload: Uint8Array = new Uint8Array()) =>
    Buffer.concat([Uint8Array.of(type), id, payload]);
  for (const [bytes, message] of [
    [Uint8Array.of(2, 0), 'truncated frame'],
    [frame(99), 'unknown frame type 99'],
    [frame(0, Buffer.from('{}')), 'unexpected stream'],
    [frame(1, Buffer.from('{')), 'a head is not JSON'],
    [frame(5), 'truncated frame'],
    [frame(2, new Uint8Array(INITIAL_WINDOW)), 'data beyond the window'],
  ] as const)
    expect(() => server.receive(bytes)).toThrow(new ProtocolError(message));
});
