/**
 * The Worker's watch client and a replica's sockets, joined in memory on a fake clock. As in workerd, a socket and a timer
 * belong to the request that made them, and end with it.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { expect, onTestFinished, vi } from 'vitest';
import { Hub } from '../../durable-objects/keyspace/watch.ts';
import type { Driver } from '../../durable-objects/replica/driver/driver.ts';
import { WatchSockets } from '../../durable-objects/replica/object/sockets.ts';
import { openWatch } from '../../src/keyspace/client/watch.ts';
import { newMemory, type Route } from '../../src/keyspace/routing/route.ts';
import type { WatchRequest, WatchStream } from '../../src/protocol/storage/keyspace.ts';
import { encodeFailure } from '../../src/protocol/wire/messages.ts';
import { PING, PONG } from '../../src/protocol/wire/watch.ts';
import { SHARED_WATCHES } from '../../src/protocol/wire/watch-streams.ts';
import type { MemoryBudget } from '../../src/util/memory-budget.ts';
import { describeEvents, PODS, WatchedShard } from '../unit/durable-objects/keyspace/watch-support.ts';

const WAIT_UNTIL_MS = 30_000;
export const ONE_WAY_MS = 10;

const requests = new AsyncLocalStorage<WorkerRequest>();
export const pass = async (ms: number): Promise<void> => void (await vi.advanceTimersByTimeAsync(ms));

/** One watch, and what its client has read. */
export class WorkerRequest {
  readonly seen: string[] = [];
  readonly abort = new AbortController();
  stream: WatchStream | undefined;
  error: unknown;
  hasEnded = false;
  isAlive = true;

  read(): this {
    void requests.run(this, async () => {
      for (let events = await this.stream!.next(); events && this.isAlive; events = await this.stream!.next())
        this.seen.push(
          ...describeEvents(events),
          ...events.filter(({ type }) => type === 'compacted').map(() => '410'),
        );
      this.hasEnded = true;
    });
    return this;
  }

  /** The client leaves. The request's background work has 30 s more. */
  leave(): void {
    requests.run(this, () => this.abort.abort());
    setTimeout(() => this.cancel(), WAIT_UNTIL_MS);
  }

  /** The runtime drops the request without telling it. */
  cancel(): void {
    this.isAlive = false;
  }
}

export class Socket extends EventTarget {
  peer!: Socket;
  owner: WorkerRequest | undefined;
  isClosed = false;
  /** What it sends is lost, and nobody is told. */
  isCut = false;
  attachment: unknown = null;
  received = 0;
  onMessage = (data: ArrayBuffer | string): unknown => this.dispatchEvent(new MessageEvent('message', { data }));
  onClose = (code: number, reason: string): unknown =>
    this.dispatchEvent(Object.assign(new Event('close'), { code, reason }));
  onMisuse = (): void => undefined;

  accept(): void {}

  serializeAttachment(value: unknown): void {
    this.attachment = value;
  }

  deserializeAttachment(): unknown {
    return this.attachment;
  }

  send(message: Uint8Array | string): void {
    if (this.isClosed) throw new TypeError('the socket is closed');
    const data = typeof message === 'string' ? message : (message.slice().buffer as ArrayBuffer);
    this.#transmit(() => {
      this.peer.received++;
      this.peer.onMessage(data);
    });
  }

  close(code = 1005, reason = ''): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.#transmit(() => this.peer.onClose(code, reason));
  }

  #transmit(arrive: () => void): void {
    if (this.owner !== undefined && requests.getStore() !== this.owner) this.onMisuse();
    if (this.isCut || this.owner?.isAlive === false) return;
    const { owner } = this.peer;
    const deliver = () => (owner === undefined ? arrive() : owner.isAlive && requests.run(owner, arrive));
    requests.exit(() => setTimeout(deliver, ONE_WAY_MS));
  }
}

function useRequestTimers(): void {
  vi.useFakeTimers();
  for (const name of ['setTimeout', 'setInterval'] as const) {
    const set = globalThis[name];
    vi.stubGlobal(name, (callback: () => void, ms: number) => {
      const request = requests.getStore();
      return set(
        () => (request === undefined ? requests.exit(callback) : request.isAlive && requests.run(request, callback)),
        ms,
      );
    });
  }
  onTestFinished(() => {
    vi.unstubAllGlobals();
    vi.useRealTimers();
  });
}

export class WatchLink extends WatchedShard {
  /** The replica's end of each socket that was dialled. */
  readonly sockets: Socket[] = [];
  readonly dials: string[] = [];
  replica!: WatchSockets;
  /** How often the replica had to prove its freshness, and so wake its group. */
  barriers = 0;
  barrier = (): Promise<void> => Promise.resolve();
  /** The replica rejects shared sockets, as release 0.4.0 does. */
  isReleased = false;
  afterMessage = (): void => undefined;
  readonly #route: Route;
  #misuses = 0;

  constructor(budget?: MemoryBudget) {
    super();
    useRequestTimers();
    vi.stubGlobal('WebSocketRequestResponsePair', class {});
    vi.stubGlobal('WebSocketPair', this.#pairs());
    vi.stubGlobal('Response', function (this: object, body: Uint8Array | null, init?: object) {
      Object.assign(this, { status: 200, webSocket: null, arrayBuffer: async () => body, ...init });
    });
    this.#route = this.routeOf(budget);
    this.hibernate();
    onTestFinished(() => expect(this.#misuses, "uses of another request's socket").toBe(0));
  }

  get openSockets(): Socket[] {
    return this.sockets.filter(({ isClosed }) => !isClosed);
  }

  /** The messages that the replica has received, which are billed. */
  get messages(): number {
    return this.sockets.reduce((sum, { received }) => sum + received, 0);
  }

  /** The route of another tenant, or of another isolate. */
  routeOf(budget?: MemoryBudget): Route {
    const upgrade = async (operation: string): Promise<Response> => {
      this.dials.push(operation);
      await new Promise((resolve) => setTimeout(resolve, 2 * ONE_WAY_MS));
      const isShared = operation === SHARED_WATCHES;
      if (isShared && this.isReleased) return new Response(encodeFailure('malformed', 0));
      return this.replica.accept(isShared);
    };
    const memory = { ...newMemory(), ...(budget && { budget }) };
    const route = { memory, link: () => ({ upgrade }), members: [1], spread: () => [1], timeoutScale: 1 };
    return { ...route, failed: () => undefined, keep: () => undefined } as unknown as Route;
  }

  /** Starts a new instance of the replica, which has only its storage and its sockets. */
  hibernate(): void {
    const context = {
      id: {},
      getWebSockets: () => this.openSockets,
      acceptWebSocket: (socket: Socket) => this.sockets.push(socket),
      setWebSocketAutoResponse: () => undefined,
    };
    this.replica?.sleep();
    this.replica = new WatchSockets(context as unknown as DurableObjectState, () => undefined);
    this.hub = new Hub(this.state, this.replica);
    const readable = (): Promise<void> => {
      this.barriers++;
      return this.barrier();
    };
    const readBarrier = { readable, reached: async () => undefined };
    this.replica.start({ state: this.state, hub: this.hub, readBarrier } as unknown as Driver);
  }

  /** Opens a watch in a request of its own, and does not wait for it. */
  open(watch: Partial<WatchRequest> = {}, route = this.#route): WorkerRequest {
    const request = new WorkerRequest();
    const deps = {
      now: (): number => {
        // workerd continues no promise of a cancelled request. Here it ends before it can open a stream.
        if (requests.getStore()?.isAlive === false) throw new Error('the request was cancelled');
        return Date.now();
      },
      random: () => 0.5,
      sleep: (ms: number) => new Promise<void>((resolve) => setTimeout(resolve, ms)),
    };
    const wanted = { prefix: PODS, start: { type: 'after' as const, revision: this.present.revision }, ...watch };
    void requests.run(request, () =>
      openWatch(route, deps, wanted, request.abort.signal).then(
        (stream) => Object.assign(request, { stream }),
        (error) => Object.assign(request, { error }),
      ),
    );
    return request;
  }

  /** The first dials the socket, if there is none. */
  async opened(count: number, watch?: Partial<WatchRequest>, route?: Route): Promise<WorkerRequest[]> {
    const all = Array.from({ length: count }, () => this.open(watch, route));
    await pass(10 * ONE_WAY_MS);
    expect(all.filter(({ stream }) => stream === undefined)).toEqual([]);
    return all;
  }

  async reading(count: number, watch?: Partial<WatchRequest>, route?: Route): Promise<WorkerRequest[]> {
    return (await this.opened(count, watch, route)).map((request) => request.read());
  }

  #pairs(): unknown {
    const connect = (): [Socket, Socket] => {
      const [client, server] = [new Socket(), new Socket()];
      Object.assign(client, { peer: server, owner: requests.getStore(), onMisuse: () => this.#misuses++ });
      client.addEventListener('message', () => queueMicrotask(() => this.afterMessage()));
      const socket = server as unknown as WebSocket;
      server.peer = client;
      server.onMessage = (data) =>
        data === PING ? server.isClosed || server.send(PONG) : this.replica.message(socket, data);
      server.onClose = () => this.replica.gone(socket);
      return [client, server];
    };
    return new Proxy(Array, { construct: connect });
  }
}
