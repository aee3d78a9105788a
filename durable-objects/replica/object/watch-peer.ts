/** A replica's end of one WebSocket for watches. */
import { closeQuietly, FrameSender } from '../../../src/protocol/wire/frames.ts';
import { STATUSES } from '../../../src/protocol/wire/messages.ts';
import { WATCH_CLOSE } from '../../../src/protocol/wire/watch.ts';
import {
  encodeEnd,
  NO_BODY,
  REPLY,
  REQUEST,
  readRecords,
  type StreamEnd,
  type StreamRecord,
  writeRecord,
} from '../../../src/protocol/wire/watch-streams.ts';

export const GOING_AWAY = 1012;
/** The only attachment. Release 0.4.0 never attaches a string. */
const SHARED = 'shared';

/** One watch. It is also the watcher's id in the hub. */
export interface PeerStream {
  readonly peer: WatchPeer;
  readonly id: number;
  /** What it counts for in the quota. */
  readonly bytes: number;
}

export class WatchPeer {
  readonly socket: WebSocket;
  readonly streams = new Map<number, PeerStream>();
  /** Absent if the Worker runs release 0.4.0, and so has a socket for each watch. */
  readonly #sender: FrameSender | undefined;
  #hasSpec: boolean;

  private constructor(socket: WebSocket, isShared: boolean, hasSpec: boolean) {
    this.socket = socket;
    this.#sender = isShared ? new FrameSender(socket) : undefined;
    this.#hasSpec = hasSpec;
  }

  static accepted(socket: WebSocket, isShared: boolean): WatchPeer {
    if (isShared) socket.serializeAttachment(SHARED);
    return new WatchPeer(socket, isShared, false);
  }

  /** For a socket that has outlived a hibernation. */
  static restored(socket: WebSocket): WatchPeer {
    return new WatchPeer(socket, socket.deserializeAttachment() === SHARED, true);
  }

  /** Throws RangeError on malformed input. */
  read(message: Uint8Array): StreamRecord[] {
    if (this.#sender !== undefined) return readRecords(message);
    const kind = this.#hasSpec ? REQUEST.control : REQUEST.open;
    this.#hasSpec = true;
    return [{ id: 0, kind, body: message }];
  }

  send(id: number, frame: Uint8Array): void {
    try {
      if (this.#sender !== undefined) writeRecord(this.#sender, { id, kind: REPLY.frame, body: frame });
      else this.socket.send(frame);
    } catch {
      // The socket is closing: its close event follows.
    }
  }

  end(id: number, end: StreamEnd): void {
    if (this.#sender !== undefined) writeRecord(this.#sender, { id, kind: REPLY.end, body: encodeEnd(end) });
    else closeQuietly(this.socket, WATCH_CLOSE + STATUSES.indexOf(end.status), String(end.revision));
  }

  /** Sends one progress frame for all streams. False if the Worker needs one for each. */
  complete(frame: Uint8Array): boolean {
    if (this.#sender === undefined) return false;
    let id = 0;
    for (const each of this.streams.keys()) id = Math.max(id, each);
    writeRecord(this.#sender, { id, kind: REPLY.complete, body: frame });
    return true;
  }

  /** Makes the Worker open this socket's watches again, from their cursors. */
  requestStreams(): void {
    if (this.#sender !== undefined) writeRecord(this.#sender, { id: 0, kind: REPLY.resend, body: NO_BODY });
    else closeQuietly(this.socket, GOING_AWAY, 'watch is lost');
  }
}
