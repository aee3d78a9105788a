/** Floods streams through a tunnel while their reader stalls. What the path accepts meanwhile, something on it must hold. */
import { randomBytes } from 'node:crypto';
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Server } from 'node:https';
import type { Readable, Writable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { createWebSocketStream, type WebSocket, WebSocketServer } from 'ws';
import type { Outcome } from '../result.ts';
import { openWebSocket, patientClient } from './connections.ts';
import { NODE_PROXY, startNode } from './stand-in-node.ts';
import { type FullCheck, type FullOptions, seconds, type TemporaryCluster } from './temporary-cluster.ts';

/** An isolate's memory. The socket buffers on the way count too, but stay well below it. */
const MAX_HELD_BYTES = 128e6;
const ASSUMED_HELD = '4 MB plus socket buffers';
/** Random, so that compression cannot shrink it. */
const CHUNK = randomBytes(64 << 10);
const STALL_MS = 3_000;
const FLOOD_MS = 60_000;
const POLL_MS = 100;

export interface Ends {
  writer: Writable;
  reader: Readable;
}

const megabytes = (bytes: number): string => `${Math.ceil(bytes / 1e6)} MB`;

export const tunnelBackpressure: FullCheck = async (cluster) => {
  const resources = new AsyncDisposableStack();
  try {
    const kubelet = await startNode(cluster, resources);
    const sockets = new WebSocketServer({ server: kubelet });
    const streams: Record<string, () => Promise<Ends>> = {
      'HTTP download': () => openResponse(cluster, kubelet),
      'WebSocket download': async () => {
        const [client, node] = await openSockets(cluster, sockets, resources);
        return { writer: createWebSocketStream(node), reader: createWebSocketStream(client) };
      },
      'WebSocket upload': async () => {
        const [client, node] = await openSockets(cluster, sockets, resources);
        return { writer: createWebSocketStream(client), reader: createWebSocketStream(node) };
      },
    };
    const held: string[] = [];
    for (const [name, open] of Object.entries(streams)) {
      const observe = (observed: string): void => cluster.observe(`bytes held, ${name}`, ASSUMED_HELD, observed);
      const fail =
        (observed: string) =>
        ({ message }: Error): never => {
          observe(observed);
          throw new Error(`${name}: ${message}`);
        };
      const ends = await open().catch(fail('the stream did not open'));
      const outcome = await flood(ends, cluster.options).catch(fail('the writer did not pause and continue'));
      if (typeof outcome !== 'string') return { skipped: `${name}: ${outcome.skipped}` };
      observe(outcome);
      held.push(`${outcome} (${name})`);
    }
    return `a stalled reader stopped the writer after ${held.join(', ')}`;
  } finally {
    await resources.disposeAsync();
  }
};

async function openResponse(cluster: TemporaryCluster, kubelet: Server): Promise<Ends> {
  let writer: ServerResponse | undefined;
  kubelet.once('request', (_: IncomingMessage, response: ServerResponse) => {
    writer = response;
    response.writeHead(200, { 'content-type': 'application/octet-stream' }).write(CHUNK);
  });
  const late = new AbortController();
  const timer = setTimeout(() => late.abort(), cluster.options.timeoutMs);
  const signal = AbortSignal.any([late.signal, cluster.options.signal]);
  const { body } = await patientClient(cluster)
    .transfer('GET', NODE_PROXY, { signal })
    .catch((error: unknown) => {
      throw late.signal.aborted ? new Error('the response did not start, perhaps because of buffering') : error;
    })
    .finally(() => clearTimeout(timer));
  if (writer !== undefined) return { writer, reader: body };
  body.destroy();
  throw new Error('something other than the node responded');
}

async function openSockets(
  cluster: TemporaryCluster,
  server: WebSocketServer,
  resources: AsyncDisposableStack,
): Promise<[client: WebSocket, node: WebSocket]> {
  let node: WebSocket | undefined;
  server.once('connection', (socket) => {
    node = socket.on('error', () => undefined);
  });
  const client = resources.adopt(await openWebSocket(cluster, NODE_PROXY), (socket) => socket.terminate());
  if (node === undefined) throw new Error('something other than the node responded');
  return [client, node];
}

/** Returns how much was written before the writer stalled. Destroys both ends. */
export async function flood(
  { writer, reader }: Ends,
  { signal, timeoutMs }: Pick<FullOptions, 'signal' | 'timeoutMs'>,
  stallMs: number = STALL_MS,
): Promise<Outcome> {
  let [written, read, isBroken] = [0, 0, false];
  for (const end of [writer, reader] as (Writable | Readable)[])
    for (const event of ['error', 'close']) end.on(event, () => (isBroken = true));
  const write = (error?: Error | null): void => {
    if (error || writer.destroyed || written > MAX_HELD_BYTES) return;
    written += CHUNK.length;
    writer.write(CHUNK, (failure) => setImmediate(write, failure));
  };
  /** Counts polls and not time, so that a pause of this process is not taken for a stall. */
  const untilStill = async (progress: () => number, stillMs: number, isDone: () => boolean): Promise<boolean> => {
    for (let still = 0; still < stillMs / POLL_MS;) {
      const before = progress();
      await sleep(POLL_MS, undefined, { signal });
      if (isBroken) throw new Error(`the stream broke after ${megabytes(written)} instead of pausing its writer`);
      if (isDone()) return false;
      still = progress() === before ? still + 1 : 0;
    }
    return true;
  };
  try {
    write();
    const deadline = performance.now() + FLOOD_MS;
    const isOver = (): boolean => written > MAX_HELD_BYTES || performance.now() > deadline;
    const stalled = await untilStill(() => written, stallMs, isOver);
    const held = written;
    if (held > MAX_HELD_BYTES)
      throw new Error(
        `${megabytes(MAX_HELD_BYTES)} were accepted while nothing was read: a slow client of logs, exec or cp can exhaust a tunnel's memory`,
      );
    if (!stalled)
      return { skipped: `this link is too slow to tell: ${megabytes(held)} in ${seconds(FLOOD_MS)} filled no buffer` };
    // A dead connection stalls the writer too.
    reader.on('data', (chunk: Buffer) => (read += chunk.length));
    if (
      await untilStill(
        () => read,
        timeoutMs,
        () => read > 0 && written > held,
      )
    )
      throw new Error('the writer did not continue when the reader did');
    return megabytes(held);
  } finally {
    writer.destroy();
    reader.destroy();
  }
}
