import { traitsOf } from '../../../src/protocol/cluster-traits.ts';
import { logPlatformError } from '../../../src/protocol/platform-errors.ts';
import { STATUSES } from '../../../src/protocol/wire/messages.ts';
import {
  decodeControl,
  decodeSpec,
  encodeFrame,
  PING,
  PONG,
  WATCH_CLOSE,
  WATCH_WINDOW,
  type WatchSpec,
} from '../../../src/protocol/wire/watch.ts';
import { isolateMemory } from '../../../src/util/memory-budget.ts';
import { WatchLease, watchQuota } from '../../../src/util/watch-quota.ts';
import type { Cursor, Hub, HubSink, WatcherState } from '../../keyspace/watch.ts';
import { requireOpen } from '../driver/closed.ts';
import type { Driver } from '../driver/driver.ts';
import { Rejection } from '../driver/rejection.ts';
import { blob, firstRow, type Sql } from '../sql/sql.ts';
import { SendBacklog } from './send-backlog.ts';

/** The part of a watch that survives hibernation, in its socket's attachment (at most 16 KiB). */
interface Attachment extends WatcherState {
  /** Absent: kept in SQL. */
  spec?: Uint8Array;
}

/** Longest spec that goes into the attachment. */
const MAX_ATTACHED_SPEC = 12 << 10;
const GOING_AWAY = 1012;
/** Least time between two frames of a live watch: under load, events share the cost of a message. */
const FRAME_MS = 5;
const OPEN = 1;

/** Measured heap of an idle watch with a selector of its own. */
const watchBytes = (spec: Uint8Array): number => 1_200 + 8 * spec.length;

/**
 * Connects watch sockets to the hub. Each cursor is saved in its socket's attachment before the replica can hibernate,
 * or the next instance would send events twice.
 */
export class WatchSockets implements HubSink {
  readonly #ctx: DurableObjectState;
  readonly #sql: Sql;
  readonly #sockets = new Map<string, WebSocket>();
  readonly #ids = new Map<WebSocket, string>();
  readonly #specs = new Map<string, Uint8Array>();
  readonly #backlog = new SendBacklog(isolateMemory);
  readonly #lease = new WatchLease();
  #bytes = 0;
  #driver: Driver | undefined;
  #pumpAt = 0;
  #pumps = 0;

  constructor(ctx: DurableObjectState) {
    this.#ctx = ctx;
    this.#sql = ctx.storage.sql;
  }

  /** The number of pending timers. */
  get timers(): number {
    return this.#pumps;
  }

  get isFull(): boolean {
    return this.#backlog.isFull;
  }

  /** Binds the driver, and restores the watches that outlived a hibernation. */
  start(driver: Driver): void {
    this.#driver = driver;
    for (const socket of this.#ctx.getWebSockets()) {
      const attachment = socket.deserializeAttachment() as Attachment | null;
      if (attachment !== null) this.#restore(driver.hub, socket, attachment);
    }
  }

  accept(): Response {
    const { 0: client, 1: server } = new WebSocketPair();
    this.#ctx.setWebSocketAutoResponse(new WebSocketRequestResponsePair(PING, PONG));
    this.#ctx.acceptWebSocket(server);
    return new Response(null, { status: 101, webSocket: client });
  }

  /**
   * A socket's first message is its spec, and the others are control messages. A driver that is already asleep will not
   * call `save` again before eviction, so moved cursors are saved here.
   */
  async message(socket: WebSocket, data: ArrayBuffer | string): Promise<void> {
    const driver = this.#driver;
    if (typeof data === 'string' || driver === undefined) return;
    const id = this.#ids.get(socket);
    // Credit that was under way when its watch ended.
    if (id === undefined && socket.readyState > OPEN) return;
    if (id === undefined) await this.#open(driver, socket, new Uint8Array(data));
    else {
      const control = decodeControl(new Uint8Array(data));
      if (control.type === 'credit') driver.hub.credit(id, control.bytes);
      else driver.hub.progress(id);
    }
    if (driver.asleep) this.save();
  }

  /** Removes a closed socket, and completes the closing handshake, which the Worker's request waits for. */
  gone(socket: WebSocket): void {
    const id = this.#ids.get(socket) ?? (socket.deserializeAttachment() as Attachment | null)?.id;
    closeQuietly(socket, 1000, '');
    if (id === undefined) return;
    this.#driver?.hub.close(id);
    this.#drop(id, socket);
  }

  send(id: string, frame: Uint8Array): void {
    const socket = this.#sockets.get(id);
    if (socket === undefined) return;
    this.#backlog.add(socket, frame.length);
    if (this.#backlog.isLarge) this.wake();
    try {
      socket.send(frame);
    } catch {
      // A socket that is closing: its close event follows and takes it out of the hub.
    }
  }

  end(id: string): void {
    this.#close(id, 1000, '');
  }

  wake(): void {
    if (this.#pumps > 0) return;
    const now = Date.now();
    this.#pumpAt = Math.max(now, Math.min(this.#pumpAt, now) + FRAME_MS);
    this.#pumps++;
    setTimeout(() => this.#pump(), this.#pumpAt - now);
  }

  /** Saves the cursors that moved, so that the watches continue after hibernation. */
  save(): void {
    for (const watcher of this.#driver?.hub.takeChanged() ?? []) this.#attach(watcher);
    // Eviction follows without notice.
    watchQuota.renew(this.#lease, 0);
  }

  #attach(watcher: WatcherState): void {
    const spec = this.#specs.get(watcher.id);
    const attached = spec !== undefined && spec.length <= MAX_ATTACHED_SPEC ? { spec } : {};
    this.#sockets.get(watcher.id)?.serializeAttachment({ ...watcher, ...attached } satisfies Attachment);
  }

  #pump(): void {
    this.#pumps--;
    if (this.#backlog.isLarge) for (const stuck of this.#backlog.measure(Date.now())) this.gone(stuck);
    this.#driver?.hub.pump();
    if (this.#backlog.isLarge) this.wake();
    watchQuota.renew(this.#lease, this.#bytes);
    if (this.#driver?.asleep) this.save();
  }

  /** Ends every watch, so that its Worker resumes it on another replica. */
  dismiss(): void {
    for (const id of [...this.#sockets.keys()]) {
      this.#driver?.hub.close(id);
      this.#close(id, GOING_AWAY, 'no leader');
    }
  }

  /** Closes every socket, those without a watch too, before the storage is deleted. */
  closeAll(): void {
    this.#driver = undefined;
    for (const socket of this.#ctx.getWebSockets()) closeQuietly(socket, GOING_AWAY, 'purged');
  }

  async #open(driver: Driver, socket: WebSocket, bytes: Uint8Array): Promise<void> {
    const id = crypto.randomUUID();
    this.#ids.set(socket, id);
    this.#sockets.set(id, socket);
    try {
      const spec = decodeSpec(bytes);
      const cursor = await startOf(driver, spec);
      if (!this.#sockets.has(id)) return;
      this.#keepSpec(id, bytes);
      this.#attach({ id, cursor, credit: WATCH_WINDOW });
      socket.send(encodeFrame('started', cursor.revision));
      driver.hub.open(id, spec.prefix, spec.selector, cursor);
    } catch (error) {
      if (!(error instanceof Rejection)) logPlatformError('starting a watch', error);
      const rejection = error instanceof Rejection ? error : new Rejection('unavailable');
      this.#close(id, WATCH_CLOSE + STATUSES.indexOf(rejection.status), String(rejection.revision));
    }
  }

  #keepSpec(id: string, bytes: Uint8Array): void {
    watchQuota.renew(this.#lease, this.#bytes);
    const held = traitsOf(this.#ctx.id.name ?? '').limitedByDefault ? this.#bytes : 0;
    if (!watchQuota.admits(watchBytes(bytes), held)) throw new Rejection('overloaded');
    this.#specs.set(id, bytes);
    this.#bytes += watchBytes(bytes);
    if (bytes.length > MAX_ATTACHED_SPEC) this.#sql.exec('INSERT INTO watches (id, spec) VALUES (?, ?)', id, bytes);
  }

  #restore(hub: Hub, socket: WebSocket, attachment: Attachment): void {
    const { id, cursor } = attachment;
    const stored = attachment.spec ?? firstRow(this.#sql, 'SELECT spec FROM watches WHERE id = ?', id)?.[0];
    if (stored === undefined || cursor.revision > this.#driver!.state.scalars.revision) {
      socket.close(GOING_AWAY, 'watch is lost');
      return;
    }
    const bytes = blob(stored);
    const spec = decodeSpec(bytes);
    this.#ids.set(socket, id);
    this.#sockets.set(id, socket);
    this.#specs.set(id, bytes);
    this.#bytes += watchBytes(bytes);
    hub.restore({ prefix: spec.prefix, selector: spec.selector }, attachment);
  }

  #close(id: string, code: number, reason: string): void {
    const socket = this.#sockets.get(id);
    if (socket === undefined) return;
    this.#drop(id, socket);
    closeQuietly(socket, code, reason);
  }

  #drop(id: string, socket: WebSocket): void {
    this.#sockets.delete(id);
    this.#ids.delete(socket);
    const spec = this.#specs.get(id);
    this.#specs.delete(id);
    this.#backlog.delete(socket);
    if (spec !== undefined) this.#bytes -= watchBytes(spec);
    if (this.#lease.bytes > 0) watchQuota.renew(this.#lease, this.#bytes);
    if (spec !== undefined && spec.length <= MAX_ATTACHED_SPEC) return;
    try {
      this.#sql.exec('DELETE FROM watches WHERE id = ?', id);
    } catch (error) {
      // A failing disk is often why all watches end, so it must not keep the others from ending.
      logPlatformError('deleting a stored watch', error);
    }
  }
}

function closeQuietly(socket: WebSocket, code: number, reason: string): void {
  try {
    socket.close(code, reason);
  } catch {
    // Closed already.
  }
}

/** A watch's first cursor. Waits until the replica is fresh enough. */
async function startOf(driver: Driver, { start }: WatchSpec): Promise<Cursor> {
  const resumed = start.type === 'after' || start.type === 'state';
  await driver.readBarrier.readable(resumed ? { type: 'linearizable' } : start.consistency, 0);
  requireOpen(driver);
  if (resumed) await driver.readBarrier.reached(start.revision);
  const { revision } = driver.state.scalars;
  if (start.type === 'after') return { phase: 'events', revision: start.revision };
  if (start.type === 'state') return { phase: 'state', revision: start.revision, after: start.after };
  return start.type === 'initial' ? { phase: 'state', revision, after: '' } : { phase: 'events', revision };
}
