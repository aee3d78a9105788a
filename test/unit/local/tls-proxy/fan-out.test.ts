import { setTimeout as sleep, setImmediate as turn } from 'node:timers/promises';
import fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { FanOut as Front } from '../../../../src/local/tls-proxy/fan-out.ts';
import type { ResponseHead, ResponseSink } from '../../../../src/local/tls-proxy/upstream-types.ts';
import { FanOut, type SharedAnswer } from '../../../../src/local/worker/fan-out.ts';

const HEAD: ResponseHead = { status: 200, fields: [] };

beforeAll(() => {
  vi.stubGlobal('IdentityTransformStream', TransformStream);
});
afterAll(() => {
  vi.unstubAllGlobals();
});

/** A client at the front: what it was given, and how it ended. */
class Client implements ResponseSink {
  text = '';
  unsent = 0;
  over: 'ended' | 'failed' | undefined;
  head(): void {}
  body(bytes: Buffer): void {
    expect(this.over).toBeUndefined();
    this.text += bytes.toString('latin1');
  }
  end(): void {
    expect(this.over).toBeUndefined();
    this.over = 'ended';
  }
  fail(): void {
    this.over = 'failed';
  }
}

/** A watch in the Worker, its own connection to the front, and its client. */
class Watch {
  readonly client = new Client();
  readonly answer: SharedAnswer;
  readonly #front: Front;
  /** What is on its way on its own connection; undefined: the end of the answer. */
  readonly #way: (string | undefined)[] = [];
  #sink: ResponseSink | undefined;
  #own = 0;
  aborted = false;
  sent = '';
  over = false;

  constructor(answer: SharedAnswer, front: Front) {
    this.answer = answer;
    this.#front = front;
  }

  /** Writes as the reader of a watch does. */
  async write(text: string): Promise<void> {
    if (this.over) return;
    this.sent += text;
    if (this.answer.isShared) return this.answer.write([Buffer.from(text)]);
    this.#own += text.length;
    this.#way.push(text);
  }

  /** Takes events that many watches get. */
  take(parts: Uint8Array[]): void {
    if (this.over || !this.answer.hasRoom) return;
    this.sent += Buffer.concat(parts).toString();
    this.answer.send(parts, this.#own);
  }

  end(): void {
    if (this.over) return;
    this.over = true;
    this.answer.end();
    if (!this.answer.isShared) this.#way.push(undefined);
  }

  /** The front hears the next thing on the watch's own connection: first of all the head. */
  hear(): void {
    if (this.aborted) return;
    if (this.#sink === undefined) {
      this.#sink = this.#front.sinkOf(Number(this.answer.header[1]), this.client, () => {
        this.aborted = true;
        this.#sink?.released?.();
      });
      this.#sink.head(HEAD);
      return;
    }
    if (this.#way.length === 0) return;
    const next = this.#way.shift();
    if (next === undefined) this.#sink.end();
    else this.#sink.body(Buffer.from(next));
  }

  hearAll(): void {
    for (let i = this.#way.length; i >= 0; i--) this.hear();
  }
}

/** A Worker with some watches, and the front before it; the common stream arrives in pieces when told to. */
function installation(watches: number) {
  const worker = new FanOut();
  let arrived = Buffer.alloc(0);
  const front = new Front((offer, sink) => {
    expect(offer).toEqual({ header: front.header, isStream: true });
    const request = new AbortController();
    const body = worker.serve(request.signal).body as unknown as AsyncIterable<Uint8Array>;
    // The Worker hears late that a stream was lost: another is open by then.
    abandon = () => void setTimeout(() => request.abort(), 1);
    void (async () => {
      for await (const bytes of body) arrived = Buffer.concat([arrived, bytes]);
    })();
    common = sink;
    return { abort: () => request.abort() } as never;
  });
  let common: ResponseSink | undefined;
  let abandon = () => {};
  const from = { cf: { fanOut: { header: front.header } } } as unknown as Request;
  const more = (count: number) => Array.from({ length: count }, () => new Watch(worker.answerTo(from)!, front));
  const all = more(watches);
  const hear = (bytes: number) => {
    const piece = arrived.subarray(0, bytes);
    arrived = arrived.subarray(bytes);
    if (piece.length > 0) common!.body(Buffer.from(piece));
  };
  const lose = () => {
    arrived = Buffer.alloc(0);
    common!.fail(undefined);
    abandon();
  };
  return { all, more, hear, arrived: () => arrived.length, lose };
}

const index = fc.nat(4);
const step = fc.oneof(
  fc.record({ do: fc.constant('events' as const), count: fc.integer({ min: 1, max: 3 }), to: fc.nat(31) }),
  fc.record({ do: fc.constantFrom('write' as const, 'hear' as const, 'end' as const), watch: index }),
  fc.record({ do: fc.constant('hear common' as const), bytes: fc.integer({ min: 1, max: 60 }) }),
);

describe('answers that go on over the common stream', () => {
  it('are whole and in order for every client, however the connections interleave', async () => {
    await fc.assert(
      fc.asyncProperty(fc.array(step, { maxLength: 60 }), async (steps) => {
        const { all, hear } = installation(5);
        let number = 0;
        all[0]!.hear();
        for (const { ...now } of steps) {
          if (now.do === 'hear common') hear(now.bytes);
          else if (now.do === 'events') {
            const parts = Array.from({ length: now.count }, () => Buffer.from(`event ${++number};`));
            for (const [at, watch] of all.entries()) if (now.to & (1 << at)) watch.take(parts);
          } else if (now.do === 'write') await all[now.watch]!.write(`own ${++number};`);
          else if (now.do === 'end') all[now.watch]!.end();
          else all[now.watch]!.hear();
          await turn();
        }
        for (const watch of all) watch.end();
        await turn();
        await turn();
        hear(Number.POSITIVE_INFINITY);
        for (const watch of all) watch.hearAll();
        for (const { client, sent } of all) expect([client.text, client.over]).toEqual([sent, 'ended']);
      }),
      { numRuns: 300 },
    );
  });

  it('send once what many get', async () => {
    const { all, hear, arrived } = installation(5);
    for (const watch of all) watch.hear();
    const event = Buffer.alloc(1_000, 'x');
    for (const watch of all) watch.take([event]);
    await turn();
    await turn();
    expect(arrived()).toBeLessThan(1_100);
    hear(Number.POSITIVE_INFINITY);
    expect(all.map(({ client }) => client.text.length)).toEqual(Array(5).fill(1_000));
  });

  it('end where a client is too slow, and it alone', async () => {
    const { all, hear } = installation(2);
    for (const watch of all) watch.hear();
    all[0]!.client.unsent = 5 << 20;
    for (const text of ['a', 'b']) {
      const event = Buffer.from(text);
      for (const watch of all) watch.take([event]);
      await turn();
      await turn();
      hear(Number.POSITIVE_INFINITY);
    }
    expect(all.map(({ client, aborted }) => [client.text, client.over, aborted])).toEqual([
      ['a', 'ended', true],
      ['ab', undefined, false],
    ]);
  });

  it('take turns when they wait for room, and all go on', async () => {
    const { all, hear } = installation(12);
    for (const watch of all) watch.hear();
    for (const watch of all) watch.take([Buffer.from('a')]);
    const turns: number[] = [];
    await Promise.all(
      all.map(async (watch) => {
        for (let i = 0; i < 16; i++) {
          await watch.write(i.toString(16).repeat(64 << 10));
          turns.push(i);
        }
      }),
    );
    await turn();
    hear(Number.POSITIVE_INFINITY);
    expect(turns).toEqual([...turns].sort((a, b) => a - b));
    expect(all.map(({ client, sent }) => [client.text === sent, client.over])).toEqual(
      Array(12).fill([true, undefined]),
    );
  });

  it('stop waiting for room when the stream is replaced', async () => {
    const worker = new FanOut();
    const request = new AbortController();
    onTestFinished(() => request.abort());
    worker.serve(request.signal);
    worker.data(1, [new Uint8Array(4 << 20)], 0);
    const send = vi.fn();
    const waiting = worker.whenRoom(send);
    worker.serve(request.signal);
    await expect(waiting).rejects.toThrow('the stream to the proxy is lost');
    expect(send).not.toHaveBeenCalled();
  });

  it('do not wait for room while there is no stream', async () => {
    await expect(new FanOut().whenRoom(vi.fn())).rejects.toThrow('the stream to the proxy is lost');
  });

  it.each([
    { headAfterMs: -1, client: ['ab', undefined] },
    { headAfterMs: 9_999, client: ['ab', undefined] },
    { headAfterMs: 10_000, client: ['', 'failed'] },
  ])('keep their events for less than 10 s without a head ($headAfterMs ms)', async ({ headAfterMs, client }) => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
    onTestFinished(() => void vi.useRealTimers());
    const { all, hear } = installation(2);
    const watch = all[0]!;
    const send = async (text: string) => {
      watch.take([Buffer.from(text)]);
      await turn();
      await turn();
      hear(Number.POSITIVE_INFINITY);
    };
    all[1]!.hear();
    if (headAfterMs < 0) watch.hear();
    await send('a');
    if (headAfterMs >= 0) {
      vi.advanceTimersByTime(headAfterMs);
      watch.hear();
    }
    vi.advanceTimersByTime(60_000);
    await send('b');
    expect([watch.client.text, watch.client.over]).toEqual(client);
  });

  it('fail if their client stopped reading before they joined, and too much is held', async () => {
    const { all, hear } = installation(2);
    for (const watch of all) watch.hear();
    for (const watch of all) await watch.write('own');
    all[0]!.client.unsent = 1;
    for (let i = 0; i < 5; i++) {
      expect(all[0]!.client.over).toBeUndefined();
      const event = Buffer.alloc(1 << 20, 'x');
      for (const watch of all) watch.take([event]);
      await turn();
      await turn();
      hear(Number.POSITIVE_INFINITY);
    }
    all[1]!.hear();
    expect(all.map(({ client }) => [client.text.length, client.over])).toEqual([
      [0, 'failed'],
      [3 + (5 << 20), undefined],
    ]);
  });

  it('fail with the common stream, even if they had not joined it; later ones use the next', async () => {
    const { all, more, hear, lose } = installation(2);
    for (const watch of all) watch.hear();
    all[0]!.take([Buffer.from('a')]);
    await turn();
    await turn();
    hear(Number.POSITIVE_INFINITY);
    lose();
    expect(all.map(({ client }) => client.over)).toEqual(['failed', 'failed']);
    const [next] = more(1);
    next!.hear();
    await sleep(5);
    next!.take([Buffer.from('b')]);
    await turn();
    await turn();
    hear(Number.POSITIVE_INFINITY);
    expect(next!.client.text).toBe('b');
  });

  it('fail at the next event if their join frame was lost before their head arrived', async () => {
    const { all, hear, lose } = installation(2);
    const watch = all[0]!;
    all[1]!.hear();
    watch.take([Buffer.from('a')]);
    await turn();
    await turn();
    lose();
    watch.hear();
    watch.take([Buffer.from('b')]);
    await turn();
    await turn();
    hear(Number.POSITIVE_INFINITY);
    expect([watch.client.text, watch.client.over, watch.aborted]).toEqual(['', 'failed', true]);
  });
});
