/** Watches and WebSockets that stay open for as long as a check needs them. */
import { EventEmitter, once } from 'node:events';
import { Agent } from 'node:https';
import { createInterface } from 'node:readline';
import { WebSocket } from 'ws';
import { Client, proxyOptions, trustOptions } from '../../shared/client.ts';
import type { Created } from '../session.ts';
import { seconds, type TemporaryCluster } from './temporary-cluster.ts';

export class WatchEndedError extends Error {}

/** A client that leaves it to the server and the network to end a silent response. */
export const patientClient = (cluster: TemporaryCluster): Client =>
  new Client(cluster.client.target, cluster.lifetimeSeconds * 1000);

export async function openWebSocket({ client, options }: TemporaryCluster, path: string): Promise<WebSocket> {
  const { server, proxyUrl, authorization } = client.target;
  const agent = new Agent({ ...trustOptions(client.target), ...proxyOptions(server, proxyUrl) });
  const socket = new WebSocket(server + path, {
    agent,
    headers: { authorization: authorization!, 'user-agent': 'gunwale' },
    handshakeTimeout: options.timeoutMs,
    perMessageDeflate: false,
  });
  // Later errors also close it.
  socket.on('error', () => undefined);
  try {
    await once(socket, 'open', { signal: options.signal });
  } catch (error) {
    socket.terminate();
    throw new Error(
      `no WebSocket could be opened (${(error as Error).message}): turn on WebSockets in the zone's Network settings and in any proxy`,
    );
  }
  return socket;
}

/** A watch of one object. It asks for no bookmarks and sends no pings, so only padding moves between its events. */
export class Watch {
  /** How long it had been silent when it ended. */
  endedAfterMs: number | undefined;
  readonly #cluster: TemporaryCluster;
  readonly #lines: string[] = [];
  readonly #changes = new EventEmitter();
  readonly #closed = new AbortController();
  #heardAt = performance.now();

  private constructor(cluster: TemporaryCluster) {
    this.#cluster = cluster;
  }

  static async overHttp(
    cluster: TemporaryCluster,
    collection: string,
    object: Created,
    encoding = 'gzip',
    labelSelector?: string,
  ): Promise<Watch> {
    const watch = new Watch(cluster);
    const signal = AbortSignal.any([watch.#closed.signal, cluster.options.signal]);
    const timer = setTimeout(() => watch.close(), cluster.options.timeoutMs);
    try {
      const options = { signal, headers: { 'accept-encoding': encoding } };
      const { body } = await patientClient(cluster).transfer(
        'GET',
        pathOf(cluster, collection, object, labelSelector),
        options,
      );
      watch.#heardAt = performance.now();
      body.on('close', () => watch.#end());
      createInterface({ input: body })
        .on('line', (line) => watch.#receive(line))
        .on('error', () => watch.#end());
      return watch;
    } catch (error) {
      throw watch.#closed.signal.aborted ? new Error('the watch did not start, perhaps because of buffering') : error;
    } finally {
      clearTimeout(timer);
    }
  }

  static async overWebSocket(cluster: TemporaryCluster, collection: string, object: Created): Promise<Watch> {
    const watch = new Watch(cluster);
    const socket = await openWebSocket(cluster, pathOf(cluster, collection, object));
    socket.on('message', (data) => watch.#receive(String(data))).on('close', () => watch.#end());
    watch.#closed.signal.addEventListener('abort', () => socket.terminate());
    return watch;
  }

  get silentMs(): number {
    return performance.now() - this.#heardAt;
  }

  onEnd(listener: () => void): void {
    this.#changes.once('end', listener);
  }

  /** The next line, or undefined if none comes in time. Throws WatchEndedError. */
  async next(waitMs: number): Promise<string | undefined> {
    if (this.#lines.length === 0 && this.endedAfterMs === undefined) {
      const { signal } = this.#cluster.options;
      const timer = setTimeout(() => this.#changes.emit('change'), Math.max(0, waitMs));
      await once(this.#changes, 'change', { signal }).finally(() => clearTimeout(timer));
    }
    if (this.#lines.length > 0 || this.endedAfterMs === undefined) return this.#lines.shift();
    throw new WatchEndedError(`the watch was closed after ${seconds(this.endedAfterMs)} of silence`);
  }

  /** Throws unless the next event is the change with this resourceVersion. */
  async expectChange(resourceVersion: string): Promise<void> {
    const { timeoutMs } = this.#cluster.options;
    const line = await this.next(timeoutMs);
    if (line === undefined)
      throw new Error(`the watch stayed open, but no event arrived within ${seconds(timeoutMs)} of a write`);
    if (eventOf(line, 'MODIFIED').metadata.resourceVersion !== resourceVersion) throw unexpectedEvent(line);
  }

  close(): void {
    this.#closed.abort();
  }

  #receive(line: string): void {
    if (line.trim() === '') return;
    this.#heardAt = performance.now();
    this.#lines.push(line);
    this.#changes.emit('change');
  }

  #end(): void {
    this.endedAfterMs ??= this.silentMs;
    for (const event of ['end', 'change']) this.#changes.emit(event);
  }
}

function pathOf(cluster: TemporaryCluster, collection: string, { metadata }: Created, labelSelector?: string): string {
  const query = new URLSearchParams({
    watch: 'true',
    fieldSelector: `metadata.name=${metadata.name}`,
    ...(labelSelector !== undefined && { labelSelector }),
    resourceVersion: metadata.resourceVersion,
    timeoutSeconds: String(cluster.lifetimeSeconds),
  });
  return `${collection}?${query}`;
}

export const unexpectedEvent = (line: string): Error =>
  new Error(`the watch sent an unexpected event: ${line.slice(0, 200)}`);

/** The object of an event that must have this type. */
export function eventOf(line: string, type: string): Created {
  try {
    const event = JSON.parse(line) as { type: string; object: Created };
    if (event.type === type) return event.object;
  } catch {
    // Reported below.
  }
  throw unexpectedEvent(line);
}
