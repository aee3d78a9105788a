/** An agent's WebSocket, with the calls that are in progress on it. */

import {
  type CallHead,
  MAX_APPLICATION_CALLS,
  MAX_CALLS,
  parseSocketReport,
  SILENCE_MS,
  SOCKET_REPORT_MS,
  seatOf,
} from '../../src/protocol/services/tunnel.ts';
import { Multiplexer, ProtocolError, type Stream } from '../../src/protocol/wire/multiplexer.ts';
import { elapsedSince } from '../../src/util/elapsed.ts';
import { SharedSeats } from '../../src/util/shared-seats.ts';
import type { TunnelUsage } from './usage.ts';

const CHECK_MS = 1_000;
/** An agent acknowledges a call within a second. Counting checks keeps a stall of this object from being blamed on it. */
const ACK_CHECKS = 5;
/** Above any head or data frame of an honest agent. */
const MAX_MESSAGE_BYTES = 256 << 10;
/** More than an object can pass on. It bounds what an agent can add to its owner's usage. */
const MAX_MESSAGES_PER_MS = 30;
const POLICY_VIOLATION = 1008;
const GOING_AWAY = 1001;

type Usage = Pick<TunnelUsage, 'messages' | 'awakeUntil'>;

export class AgentConnection {
  readonly socket: WebSocket;
  readonly connectedAt: number;
  readonly #lastPing: () => number;
  readonly #usage: Usage;
  readonly #multiplexer: Multiplexer;
  readonly #seats = new SharedSeats(MAX_APPLICATION_CALLS);
  /** Calls that were sent after the agent's last message, with the checks that they have seen. */
  readonly #unacknowledged = new Map<Stream, number>();
  #lastMessage = 0;
  /** When a call last went unacknowledged. */
  #missedAt = 0;
  /** WebSockets count as open until then, so the count ends if their agent falls silent. */
  #socketsUntil = 0;
  #reportedAt: number;
  /** Runs only during calls, because a timer prevents hibernation and is billed. */
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(socket: WebSocket, connectedAt: number, lastPing: () => number, usage: Usage) {
    this.socket = socket;
    this.connectedAt = connectedAt;
    this.#reportedAt = connectedAt;
    this.#lastPing = lastPing;
    this.#usage = usage;
    this.#multiplexer = new Multiplexer((frame) => {
      if (socket.readyState === WebSocket.OPEN) socket.send(frame);
    });
    this.#multiplexer.onIdle = () => this.#stopChecks();
  }

  get calls(): number {
    return this.#multiplexer.size;
  }

  /** False once the agent has missed its heartbeats or a call, until it is heard again. */
  get isAlive(): boolean {
    return this.#heardAt >= this.#missedAt && Date.now() - this.#heardAt < SILENCE_MS;
  }

  get #heardAt(): number {
    return Math.max(this.connectedAt, this.#lastMessage, this.#lastPing());
  }

  /** Undefined if too many calls are in progress. */
  open(head: CallHead): Stream | undefined {
    const seat = head.application && seatOf(head);
    if (seat ? !this.#seats.take(...seat) : this.calls >= MAX_CALLS) return undefined;
    const stream = this.#multiplexer.open(head, seat && (() => this.#seats.release(...seat)));
    this.#unacknowledged.set(stream, 0);
    this.#timer ??= setTimeout(() => this.#check(), CHECK_MS);
    this.#countTime();
    return stream;
  }

  receive(message: string | ArrayBuffer): void {
    this.#lastMessage = Date.now();
    this.#unacknowledged.clear();
    try {
      if (typeof message === 'string') this.#takeReport(message);
      else if (message.byteLength > MAX_MESSAGE_BYTES) throw new ProtocolError('unexpected message');
      else this.#multiplexer.receive(new Uint8Array(message));
    } catch (error) {
      if (!(error instanceof ProtocolError)) throw error;
      this.close(`its agent broke the protocol: ${error.message}`, POLICY_VIOLATION);
    }
  }

  close(reason: string, code = GOING_AWAY): void {
    this.#multiplexer.close(reason);
    this.#socketsUntil = 0;
    this.#countTime();
    if (this.socket.readyState !== WebSocket.CLOSED) this.socket.close(code, reason);
  }

  #takeReport(text: string): void {
    const report = parseSocketReport(text);
    if (report === undefined) throw new ProtocolError('unexpected message');
    this.#socketsUntil = report.isOpen ? Date.now() + 2 * SOCKET_REPORT_MS : 0;
    const elapsed = Math.min(SOCKET_REPORT_MS, elapsedSince(this.#reportedAt));
    this.#usage.messages(Math.min(report.messages, elapsed * MAX_MESSAGES_PER_MS));
    this.#reportedAt = Date.now();
    this.#countTime();
  }

  #countTime(): void {
    this.#usage.awakeUntil(this.calls > 0 ? Infinity : this.#socketsUntil);
  }

  #stopChecks(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#unacknowledged.clear();
    this.#countTime();
  }

  #check(): void {
    const now = Date.now();
    this.#countTime();
    for (const [stream, checks] of this.#unacknowledged) {
      this.#unacknowledged.set(stream, checks + 1);
      if (checks < ACK_CHECKS) continue;
      this.#unacknowledged.delete(stream);
      if (stream.signal.aborted) continue;
      this.#missedAt = now;
      stream.reset('its agent does not respond');
    }
    if (now - this.#heardAt >= SILENCE_MS) this.close('its agent does not respond');
    this.#timer = this.calls > 0 ? setTimeout(() => this.#check(), CHECK_MS) : undefined;
  }
}
