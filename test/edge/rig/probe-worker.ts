/** A small Worker that runs into each of the rig's rules on request, for `rules.feature.slow.ts`. */
import { DurableObject, waitUntil } from 'cloudflare:workers';

/** Set when the probe is bundled. */
declare const VERSION: string;

interface Env {
  PROBE: DurableObjectNamespace;
  TEXT?: string;
  METADATA?: WorkerVersionMetadata;
}

export interface Target {
  name: string;
  hint?: DurableObjectLocationHint;
  jurisdiction?: DurableObjectJurisdiction;
  retry?: DurableObjectRetryOptions;
}

type Remote = Fetcher & Record<string, (...args: unknown[]) => Promise<unknown>>;

let requests = 0;
const finished: string[] = [];
const held: Uint8Array[] = [];

function stubOf({ PROBE }: Env, { name, hint, jurisdiction, retry }: Target): Remote {
  const namespace = jurisdiction ? PROBE.jurisdiction(jurisdiction) : PROBE;
  return namespace.getByName(name, { locationHint: hint, retry }) as unknown as Remote;
}

function compute(steps: number): number {
  let sum = 0;
  for (let i = 0; i < steps; i++) sum += Math.sin(i);
  return sum;
}

async function subrequests(env: Env, url: string, fetches: number, calls: number): Promise<string> {
  for (let i = 0; i < fetches; i++) await (await fetch(url)).text();
  for (let i = 0; i < calls; i++) await stubOf(env, { name: 'called' }).bounce!('', 0);
  return 'done';
}

export class Probe extends DurableObject<Env> {
  #calls = 0;
  #body: ReadableStreamDefaultController | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;
  /** The end of a pair that the next client gets. */
  #coupled: WebSocket | undefined;

  describe(): object {
    const { kv } = this.ctx.storage;
    const stored = (kv.get<number>('calls') ?? 0) + 1;
    kv.put('calls', stored);
    const { TEXT: text, METADATA: { id } = {} } = this.env;
    return { name: this.ctx.id.name, version: VERSION, text, id, inMemory: ++this.#calls, stored, requests };
  }

  compute(steps: number): number {
    return compute(steps);
  }

  subrequests(url: string, fetches: number): Promise<string> {
    return subrequests(this.env, url, fetches, 0);
  }

  setTimer(ms: number): void {
    this.#timer = setTimeout(() => undefined, ms);
  }

  #endlessBody(): ReadableStream {
    return new ReadableStream({
      start: (controller) => {
        controller.enqueue(new Uint8Array(1));
        this.#body = controller;
      },
    });
  }

  endBody(): void {
    this.#body?.close();
  }

  clearTimer(): void {
    clearTimeout(this.#timer);
  }

  /** Returns at once and calls the peer afterwards, so no call is nested in another. */
  bounce(peer: string, left: number): void {
    const call = () => stubOf(this.env, { name: peer }).bounce!(this.ctx.id.name, left - 1).catch(console.error);
    if (left > 0) setTimeout(call, 1);
  }

  /** Binds a blob of each size. */
  exec(query: string, ...sizes: number[]): unknown[] {
    return this.ctx.storage.sql.exec(query, ...sizes.map((size) => new Uint8Array(size))).toArray();
  }

  setAlarm(): Promise<void> {
    return this.ctx.storage.setAlarm(Date.now() + 1);
  }

  override async alarm(): Promise<void> {
    await stubOf(this.env, { name: 'after-alarm' }).bounce!('', 0);
  }

  override fetch(request: Request): Response {
    if (request.url.endsWith('/endless')) return new Response(this.#endlessBody());
    if (!request.headers.has('upgrade')) return new Response();
    const { 0: client, 1: server } = new WebSocketPair();
    const { pathname } = new URL(request.url);
    if (pathname === '/coupled') {
      const webSocket = this.#coupled ?? client;
      this.#coupled = webSocket === client ? server : undefined;
      return new Response(null, { status: 101, webSocket });
    }
    if (pathname === '/hibernating') this.ctx.acceptWebSocket(server);
    else {
      server.addEventListener('message', ({ data }) => this.webSocketMessage(server, data));
      server.accept();
    }
    return new Response(null, { status: 101, webSocket: client });
  }

  override webSocketMessage(socket: WebSocket, data: string): void {
    socket.send(String(data.length));
  }
}

async function dial(env: Env, target: Target, mode = 'hibernating'): Promise<WebSocket> {
  const { webSocket } = await stubOf(env, target).fetch(`http://probe/${mode}`, { headers: { upgrade: 'websocket' } });
  webSocket!.accept();
  return webSocket!;
}

/** Sends messages of these sizes. Resolves with the sizes that the object saw, or with the close code. */
function exchange(socket: WebSocket, sizes: number[]): Promise<number[] | number> {
  return new Promise((resolve) => {
    const seen: number[] = [];
    socket.addEventListener('message', ({ data }) => seen.push(Number(data)) === sizes.length && resolve(seen));
    socket.addEventListener('close', ({ code }) => resolve(code));
    for (const size of sizes) socket.send('x'.repeat(size));
  });
}

async function elapsed(work: () => Promise<unknown>): Promise<number> {
  const start = Date.now();
  await work();
  return Date.now() - start;
}

const actionsOf = (request: Request, env: Env) => ({
  describe: () => ({
    url: request.url,
    cf: request.cf,
    headers: Object.fromEntries(request.headers),
    bindings: Object.keys(env).sort(),
    text: env.TEXT,
    version: VERSION,
    requests,
  }),
  call: (target: Target, method: string, ...args: unknown[]) => stubOf(env, target)[method]!(...args),
  async exchange(target: Target, sizes: number[]) {
    const socket = await dial(env, target);
    return exchange(socket, sizes).finally(() => socket.close(1000));
  },
  /** Sends a message every `intervalMs` until the connection breaks. */
  async untilBroken(target: Target, mode: string, intervalMs: number) {
    const socket = await dial(env, target, mode);
    socket.send('x');
    const timer = setInterval(() => socket.send('x'), intervalMs);
    await new Promise((resolve) => {
      for (const type of ['close', 'error'] as const) socket.addEventListener(type, resolve);
    });
    clearInterval(timer);
    return 'broken';
  },
  async roundTrips(target: Target) {
    const [stub, socket] = [stubOf(env, target), await dial(env, target)];
    const rpc = await elapsed(() => stub.bounce!('', 0));
    const fetch = await elapsed(() => stub.fetch('http://probe/'));
    const message = await elapsed(() => exchange(socket, [1]));
    socket.close(1000);
    return [rpc, fetch, message];
  },
  later: (name: string, ms: number) => waitUntil(scheduler.wait(ms).then(() => finished.push(name))),
  finished: () => finished,
  stream(name: string, ms: number) {
    request.signal.addEventListener('abort', () => finished.push(name));
    const start = async (controller: ReadableStreamDefaultController) => {
      await scheduler.wait(ms);
      controller.enqueue(new TextEncoder().encode(JSON.stringify(name)));
      controller.close();
    };
    return new Response(new ReadableStream({ start }));
  },
  async clock() {
    const read = () => [Date.now(), Date.parse(new Date().toISOString()), performance.now()];
    const before = read();
    const lateTimer = new Promise<number>((resolve) => setTimeout(() => resolve(Date.now()), 1));
    const sum = compute(1e7);
    const afterComputing = read();
    const inLateTimer = await lateTimer;
    await stubOf(env, { name: 'clock' }).bounce!('', 0);
    return { before, afterComputing, inLateTimer, afterIO: read(), sum };
  },
  hold: (bytes: number) => held.push(new Uint8Array(bytes)),
  churn: (bytes: number) => new Uint8Array(bytes).length,
  endless: (target: Target) => stubOf(env, target).fetch('http://probe/endless'),
  compute,
  subrequests: (url: string, fetches: number, calls: number) => subrequests(env, url, fetches, calls),
  fetchAll: (urls: string[]) => Promise.all(urls.map(async (url) => (await fetch(url)).text())),
  log: (text: string) => console.log(text),
});

export type Actions = ReturnType<typeof actionsOf>;

export default {
  async fetch(request, env) {
    requests++;
    if (request.headers.has('upgrade'))
      return stubOf(env, { name: new URL(request.url).searchParams.get('name') ?? 'client' }).fetch(request);
    if (request.method === 'PUT') return new Response('unread', { status: 413, headers: { warning: 'é' } });
    const action = actionsOf(request, env)[new URL(request.url).pathname.slice(1) as keyof Actions];
    try {
      const result = await Reflect.apply(action, undefined, request.body ? await request.json<unknown[]>() : []);
      return result instanceof Response ? result : Response.json(result ?? null);
    } catch (error) {
      return Response.json({ ...(error as object), error: String(error) });
    }
  },
} satisfies ExportedHandler<Env>;
