/** Copies messages between two WebSockets. A Worker cannot pause one, so a reader that falls far behind is disconnected. */
import { isolateMemory, type Reservation } from '../util/memory-budget.ts';

const MAX_BACKLOG_BYTES = 16 << 20;
const BACKLOG_STEP_BYTES = 256 << 10;
const POLL_MS = 1_000;
const CLOSE = { normal: 1000, noStatus: 1005, abnormal: 1006, policy: 1008, error: 1011, overloaded: 1013 };

/** Counts a socket's unsent messages in the memory budget. */
class Backlog {
  readonly #socket: WebSocket;
  readonly #memory: Reservation = isolateMemory.charge(0, 'upload');
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(socket: WebSocket) {
    this.#socket = socket;
  }

  hasRoom(): boolean {
    const bytes = this.#socket.bufferedAmount;
    const growth = bytes - this.#memory.bytes;
    if (growth < BACKLOG_STEP_BYTES) return true;
    const room = bytes <= MAX_BACKLOG_BYTES ? isolateMemory.tryReserve(growth, 'upload') : undefined;
    this.#measure();
    room?.release();
    return room !== undefined;
  }

  /** A WebSocket has no drain event. */
  #measure(): void {
    clearTimeout(this.#timer);
    this.#memory.resize(this.#socket.readyState === WebSocket.CLOSED ? 0 : this.#socket.bufferedAmount);
    // The polls stop when the runtime ends the request and frees the messages. Other work may then take the memory.
    this.#memory.stalled(() => undefined, 2 * POLL_MS);
    if (this.#memory.bytes > 0) this.#timer = setTimeout(() => this.#measure(), POLL_MS);
  }
}

/** Returns the client's socket. Aborting `lifetime` closes both sides, and either side closing aborts it. */
export function relaySocket(backend: WebSocket, lifetime: AbortController): WebSocket {
  const { 0: client, 1: server } = new WebSocketPair();
  const close = (code: number, reason: string): void => {
    for (const socket of [server, backend]) if (socket.readyState === WebSocket.OPEN) socket.close(code, reason);
    lifetime.abort();
  };
  forward(server, backend, close);
  forward(backend, server, close);
  lifetime.signal.addEventListener('abort', () => close(CLOSE.policy, 'the credential is no longer valid'));
  return client;
}

function forward(from: WebSocket, to: WebSocket, close: (code: number, reason: string) => void): void {
  const backlog = new Backlog(to);
  const lost = (): void => close(CLOSE.error, 'the connection was lost');
  from.binaryType = 'arraybuffer';
  from.addEventListener('message', ({ data }) => {
    if (to.readyState !== WebSocket.OPEN) return;
    if (backlog.hasRoom()) to.send(data);
    else close(CLOSE.overloaded, 'the receiver is too slow: use a service account token for large transfers');
  });
  from.addEventListener('close', ({ code, reason }) =>
    code === CLOSE.abnormal ? lost() : close(code === CLOSE.noStatus ? CLOSE.normal : code, reason),
  );
  from.addEventListener('error', lost);
  from.accept();
}
