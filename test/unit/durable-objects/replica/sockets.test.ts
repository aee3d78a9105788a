import { expect, it, onTestFinished, vi } from 'vitest';
import { StateMachine } from '../../../../durable-objects/keyspace/state.ts';
import { Hub } from '../../../../durable-objects/keyspace/watch.ts';
import type { Driver } from '../../../../durable-objects/replica/driver/driver.ts';
import { WatchSockets } from '../../../../durable-objects/replica/object/sockets.ts';
import { encodeEntry, encodeProposal, KIND, proposalId } from '../../../../src/protocol/storage/commands.ts';
import { decodeFrame, encodeControl, encodeSpec, WATCH_WINDOW } from '../../../../src/protocol/wire/watch.ts';
import { MapStorage } from '../../../support/map-storage.ts';
import { memorySql } from '../../../support/sqlite.ts';

/** A socket that keeps what the platform would: its attachment, and what was sent. */
class Socket {
  readonly events: string[] = [];
  #attachment: unknown = null;

  send(frame: Uint8Array): void {
    const { type, ...rest } = decodeFrame(frame);
    if (type !== 'events' || !('events' in rest)) return;
    for (const event of rest.events) if ('record' in event) this.events.push(event.record.key);
  }

  serializeAttachment(value: unknown): void {
    this.#attachment = structuredClone(value);
  }

  deserializeAttachment(): unknown {
    return this.#attachment;
  }
}

/** A replica that sleeps, in one of its lives: the sockets outlive it. */
class Sleeper {
  readonly sockets: WatchSockets;
  readonly #driver: Driver;
  readonly #state: StateMachine;

  constructor(state: StateMachine, open: readonly Socket[]) {
    this.#state = state;
    const context = { id: {}, storage: { sql: memorySql() }, getWebSockets: () => open };
    this.sockets = new WatchSockets(context as unknown as DurableObjectState);
    const readBarrier = { readable: () => Promise.resolve(), reached: () => Promise.resolve() };
    this.#driver = { state, hub: new Hub(state, this.sockets), asleep: true, readBarrier } as unknown as Driver;
    this.sockets.start(this.#driver);
  }

  /** Writes a key, and waits until its event has gone out. */
  async put(key: string, bytes = 10): Promise<void> {
    const meta = {
      labels: {},
      fields: {},
      terms: [],
      tag: { storageVersion: 'v1', schema: 0, typeMetaEnd: 1, resourceVersionAt: 1 },
    };
    const operations = [{ type: 'put' as const, key, value: new Uint8Array(bytes), meta }];
    const index = this.#state.scalars.applied + 1;
    const payload = encodeProposal(
      proposalId(1_000 * index, new Uint8Array(8)),
      { conditions: [], operations },
      undefined,
    );
    this.#state.apply(index, encodeEntry(KIND.batch, 1_000 * index, payload));
    this.#driver.hub.publish(this.#state.takeFresh());
    while (this.sockets.timers > 0) await new Promise((resolve) => setTimeout(resolve, 1));
  }
}

it('goes on after an eviction right where a watch was, also when it moved while the replica slept', async () => {
  const state = new StateMachine(new MapStorage());
  const socket = new Socket();
  const first = new Sleeper(state, []);
  const spec = encodeSpec({ prefix: '/registry/', start: { type: 'after', revision: 0 } }).slice().buffer;
  await first.sockets.message(socket as unknown as WebSocket, spec as ArrayBuffer);
  await first.put('/registry/a');
  await first.put('/registry/b');
  const second = new Sleeper(state, [socket]);
  await second.put('/registry/c');
  expect(socket.events).toEqual(['/registry/a', '/registry/b', '/registry/c']);
});

it('frames do not wait for a clock that has stepped back', async () => {
  const { sockets } = new Sleeper(new StateMachine(new MapStorage()), []);
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  for (const step of [0, -3_600_000]) {
    vi.setSystemTime(Date.now() + step);
    sockets.wake();
    vi.advanceTimersByTime(1_000);
    expect(sockets.timers).toBe(0);
  }
});

it('remembers over an eviction that a watch ran out of credit', async () => {
  const state = new StateMachine(new MapStorage());
  const socket = new Socket();
  const send = ({ sockets }: Sleeper, message: Uint8Array) =>
    sockets.message(socket as unknown as WebSocket, message.slice().buffer);
  const first = new Sleeper(state, []);
  await send(first, encodeSpec({ prefix: '/registry/', start: { type: 'after', revision: 0 } }));
  await first.put('/registry/a', WATCH_WINDOW);
  await first.put('/registry/b');
  const second = new Sleeper(state, [socket]);
  await second.put('/registry/c');
  expect(socket.events).toEqual(['/registry/a']);
  await send(second, encodeControl({ type: 'credit', bytes: WATCH_WINDOW }));
  expect(socket.events).toEqual(['/registry/a', '/registry/b', '/registry/c']);
});

it('ends every watch when the disk fails, also those that have not started', async () => {
  const full = () => {
    throw new Error('database or disk is full: SQLITE_FULL');
  };
  const sockets = new WatchSockets({
    storage: { sql: { exec: full } },
    getWebSockets: () => [],
  } as unknown as DurableObjectState);
  // Nobody is as fresh as these watches want.
  const driver = { reading: { readable: () => new Promise(() => undefined) }, hub: { close: () => undefined } };
  sockets.start(driver as unknown as Driver);
  const closed: number[] = [];
  const start = { type: 'initial' as const, consistency: { type: 'linearizable' as const } };
  for (const at of [0, 1]) {
    const socket = { deserializeAttachment: () => null, close: () => closed.push(at) };
    const spec = encodeSpec({ prefix: '/registry/', start }).slice().buffer;
    void sockets.message(socket as unknown as WebSocket, spec as ArrayBuffer);
  }
  sockets.dismiss();
  expect(closed).toEqual([0, 1]);
});
