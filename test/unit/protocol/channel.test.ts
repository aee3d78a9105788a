import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { Channel, serveChannel } from '../../../src/protocol/wire/channel.ts';

/** One end of a socket whose messages arrive in promise jobs. */
class End extends EventTarget {
  binaryType = 'blob';
  other!: End;
  closed = false;
  sent = 0;
  accept(): void {}
  send(data: Uint8Array): void {
    if (this.closed) throw new TypeError('closed');
    this.sent++;
    const { buffer } = data.slice();
    queueMicrotask(() => this.other.dispatchEvent(new MessageEvent('message', { data: buffer })));
  }
  close(): void {
    for (const end of [this, this.other]) {
      if (end.closed) continue;
      end.closed = true;
      queueMicrotask(() => end.dispatchEvent(new Event('close')));
    }
  }
}

const bytes = (text: string) => new TextEncoder().encode(text);
const textOf = (body: Uint8Array) => new TextDecoder().decode(body);

/** Sockets that were dialled, the caller's ends. */
let sockets: End[];
let kept: Promise<void>[];
let served: (operation: string, body: Uint8Array) => Promise<Uint8Array>;
let closed: number;
let channel: Channel;

beforeEach(() => {
  vi.useFakeTimers();
  sockets = [];
  kept = [];
  closed = 0;
  served = async (operation, body) => bytes(`${operation} ${textOf(body)}`);
  channel = new Channel({
    dial: async () => {
      const [client, server] = [new End(), new End()];
      client.other = server;
      server.other = client;
      sockets.push(client);
      serveChannel(
        server as never,
        (operation, body) => served(operation, body),
        () => closed++,
      );
      return client as never;
    },
    dialMs: 2_000,
    keep: (work) => kept.push(work),
  });
});

afterEach(() => {
  vi.useRealTimers();
});

const call = async (operation: string, body = '', timeoutMs = 500) =>
  textOf(await channel.call(operation, bytes(body), timeoutMs));

it('carries calls of all who come over one socket, those that come together in one message each way', async () => {
  const answers = await Promise.all(['a', 'b', 'c'].map((body) => call('get', body)));
  expect(answers).toEqual(['get a', 'get b', 'get c']);
  expect(await call('propose', 'd')).toBe('propose d');
  expect(sockets).toHaveLength(1);
  expect([sockets[0]!.sent, sockets[0]!.other.sent]).toEqual([2, 2]);
});

it('gives each caller its own answer, whatever the order', async () => {
  const waiting = new Map<string, () => void>();
  served = (_, body) => new Promise((resolve) => waiting.set(textOf(body), () => resolve(body)));
  const answers = ['a', 'b'].map((body) => call('get', body));
  await vi.advanceTimersByTimeAsync(0);
  for (const body of ['b', 'a']) waiting.get(body)!();
  expect(await Promise.all(answers)).toEqual(['a', 'b']);
});

it('tells the caller of what failed, and nobody else', async () => {
  served = async (operation, body) => {
    if (operation === 'bad') throw new Error('broken');
    return body;
  };
  const [bad, good] = await Promise.allSettled([call('bad'), call('get', 'x')]);
  expect(bad.status).toBe('rejected');
  expect(good).toEqual({ status: 'fulfilled', value: 'x' });
});

it('closes the socket when nobody has called for a while, and dials anew for the next call', async () => {
  await call('get');
  await vi.advanceTimersByTimeAsync(3_000);
  expect(sockets[0]!.closed).toBe(false);
  await vi.advanceTimersByTimeAsync(500);
  expect([sockets[0]!.closed, closed]).toEqual([true, 1]);
  await Promise.all(kept);
  expect(vi.getTimerCount()).toBe(0);
  expect(await call('get', 'again')).toBe('get again');
  expect(sockets).toHaveLength(2);
});

it('closes the socket at once when it is told to rest, but for calls under way', async () => {
  let finish: (() => void) | undefined;
  served = (_, body) => new Promise((resolve) => (finish = () => resolve(body)));
  const answer = call('get', 'x');
  await vi.advanceTimersByTimeAsync(0);
  channel.rest();
  expect(sockets[0]!.closed).toBe(false);
  finish!();
  expect(await answer).toBe('x');
  await vi.advanceTimersByTimeAsync(0);
  expect(sockets[0]!.closed).toBe(true);
});

it('hands over to another request before the platform ends the first, and sees through what is under way', async () => {
  let finish: (() => void) | undefined;
  served = (operation, body) =>
    operation === 'long' ? new Promise((resolve) => (finish = () => resolve(body))) : Promise.resolve(body);
  const long = call('long', 'late', 60_000);
  for (let second = 0; second < 25; second++) {
    await call('get');
    await vi.advanceTimersByTimeAsync(1_000);
  }
  expect(sockets).toHaveLength(2);
  expect(sockets[0]!.closed).toBe(false);
  finish!();
  expect(await long).toBe('late');
  await vi.advanceTimersByTimeAsync(0);
  expect(sockets[0]!.closed).toBe(true);
});

it('rejects what waits when the socket breaks', async () => {
  served = () => new Promise(() => undefined);
  const answers = ['a', 'b'].map((body) => call('get', body).catch((error: Error) => error.message));
  await vi.advanceTimersByTimeAsync(0);
  sockets[0]!.close();
  expect(await Promise.all(answers)).toEqual(Array(2).fill('the connection to the replica is lost'));
});

it('tries another socket after a call that was not answered in time', async () => {
  served = () => new Promise(() => undefined);
  const lost = call('get').catch((error: Error) => error.message);
  await vi.advanceTimersByTimeAsync(500);
  expect(await lost).toBe('timed out');
  served = async (_, body) => body;
  expect(await call('get', 'x')).toBe('x');
  expect(sockets).toHaveLength(2);
});

it('keeps a socket that has responded to other calls while one timed out', async () => {
  served = (operation, body) => (operation === 'slow' ? new Promise(() => undefined) : Promise.resolve(body));
  const slow = call('slow').catch((error: Error) => error.message);
  await call('get');
  await vi.advanceTimersByTimeAsync(500);
  expect([await slow, await call('get', 'x')]).toEqual(['timed out', 'x']);
  expect(sockets.map(({ closed }) => closed)).toEqual([false]);
});

it('closes a resting socket as soon as its last call times out', async () => {
  served = (operation, body) => (operation === 'slow' ? new Promise(() => undefined) : Promise.resolve(body));
  const slow = call('slow').catch((error: Error) => error.message);
  await call('get');
  channel.rest();
  await vi.advanceTimersByTimeAsync(500);
  expect([await slow, sockets[0]!.closed, vi.getTimerCount()]).toEqual(['timed out', true, 0]);
});

it('tries another socket after the replica has failed', async () => {
  served = () => Promise.reject(Object.assign(new Error('reset'), { retryable: true }));
  for (let i = 0; i < 2; i++) await expect(call('get')).rejects.toThrow('the replica failed');
  expect(sockets).toHaveLength(2);
});

it('dials again when a dial outlasts its time, because its request was cancelled', async () => {
  const dial = vi.fn(() => new Promise<never>(() => undefined));
  channel = new Channel({ dial, dialMs: 2_000, keep: () => undefined });
  const dials = [];
  for (let i = 0; i < 4; i++) {
    await Promise.all([expect(call('get', '', 800)).rejects.toThrow('timed out'), vi.advanceTimersByTimeAsync(800)]);
    dials.push(dial.mock.calls.length);
  }
  await vi.advanceTimersByTimeAsync(2_000);
  channel.connect();
  expect([...dials, dial.mock.calls.length]).toEqual([1, 1, 1, 2, 3]);
});

it('closes a socket whose only call timed out', async () => {
  served = () => new Promise(() => undefined);
  await Promise.all([expect(call('get')).rejects.toThrow('timed out'), vi.advanceTimersByTimeAsync(500)]);
  expect([sockets[0]!.closed, vi.getTimerCount()]).toEqual([true, 0]);
});

it.each(['overloaded', 'retryable'])('keeps the %s flag of a failed operation and of a failed dial', async (flag) => {
  const fail = () => Promise.reject(Object.assign(new Error('platform'), { [flag]: true }));
  served = fail;
  await expect(call('get')).rejects.toMatchObject({ overloaded: false, retryable: false, [flag]: true });
  channel = new Channel({ dial: fail, dialMs: 2_000, keep: () => undefined });
  await expect(call('get')).rejects.toMatchObject({ message: 'platform', [flag]: true });
});
