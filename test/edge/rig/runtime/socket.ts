/** Applies latency, faults, the size limit and counting to both directions of a WebSocket, at the end that dialled. */
import { waitUntil } from 'cloudflare:workers';
import { Reader } from '../../../../src/protocol/wire/bytes.ts';
import { LIMITS, type Party } from '../model.ts';
import { type Caller, record, sizeOf } from './isolate.ts';
import { DelayQueue, injectedError, oneWayMs } from './network.ts';

type Message = string | ArrayBuffer | ArrayBufferView;

const TOO_LARGE = 1009;
const INTERNAL_ERROR = 1011;

export class SocketLink {
  readonly #socket: WebSocket;
  readonly #caller: Caller;
  readonly #object: Party;
  readonly #operation: string;
  readonly #listeners = new EventTarget();
  readonly #outgoing = new DelayQueue();
  readonly #incoming = new DelayQueue();
  #ended = false;
  /** A connection that has lost a message delivers no later one. */
  #gap: Error | undefined;

  constructor(socket: WebSocket, caller: Caller, object: Party, operation: string) {
    this.#socket = socket;
    this.#caller = caller;
    this.#object = object;
    this.#operation = operation;
  }

  /** Replaces the socket's methods; it stays a native WebSocket. */
  install(): void {
    const socket = this.#socket;
    socket.addEventListener('message', ({ data }) => this.#receive(data));
    socket.addEventListener('close', ({ code, reason, wasClean }) => this.#end({ code, reason, wasClean }));
    socket.addEventListener('error', ({ message, error }) => this.#emit(new ErrorEvent('error', { message, error })));
    Object.assign(socket, {
      addEventListener: this.#listeners.addEventListener.bind(this.#listeners),
      removeEventListener: this.#listeners.removeEventListener.bind(this.#listeners),
      send: (data: Message) => this.#send(data),
      close: (code?: number, reason?: string) => this.#close(code, reason),
    });
  }

  #send(data: Message): void {
    if (!this.#admit('message', this.#caller, this.#object, data)) return;
    const copy = copyOf(data);
    for (const call of callsIn(copy))
      record({ kind: 'call', from: this.#caller.name, to: this.#object.name, depth: 0, ...call });
    this.#transmit(() => WebSocket.prototype.send.call(this.#socket, copy));
  }

  #receive(data: Message): void {
    if (!this.#admit('reply', this.#object, this.#caller, data)) return;
    this.#emit(new MessageEvent('message', { data }));
  }

  /** Records a message, and breaks the connection if it cannot be delivered. */
  #admit(kind: 'message' | 'reply', from: Party, to: Party, data: Message): boolean {
    if (this.#ended) return false;
    const bytes = sizeOf(data);
    const tooLarge = bytes > LIMITS.messageBytes;
    const injected = injectedError(this.#caller, this.#object);
    if (injected !== undefined && 'silent' in injected) {
      this.#gap = injected;
      return false;
    }
    const error = tooLarge ? 'Message is too large' : (injected ?? this.#gap)?.message;
    record({
      kind,
      from: from.name,
      to: to.name,
      operation: this.#operation,
      bytes,
      depth: 0,
      ...(error && { error }),
    });
    if (error === undefined) return true;
    const code = tooLarge ? TOO_LARGE : INTERNAL_ERROR;
    this.#close(code, error);
    this.#end({ code, reason: error, wasClean: false });
    return false;
  }

  #close(code?: number, reason?: string): void {
    this.#transmit(() => WebSocket.prototype.close.call(this.#socket, code, reason));
  }

  #end(init: CloseEventInit): void {
    if (this.#ended) return;
    this.#ended = true;
    // Always queued: `send` must not run listeners.
    const deliver = () => this.#listeners.dispatchEvent(new CloseEvent('close', init));
    void this.#incoming.push(oneWayMs(this.#caller, this.#object), deliver);
  }

  #transmit(write: () => void): void {
    const ms = oneWayMs(this.#caller, this.#object);
    if (ms === 0 && this.#outgoing.isEmpty) write();
    // What is in flight arrives even if the sender's request ends.
    else waitUntil(this.#outgoing.push(ms, () => this.#socket.readyState === WebSocket.OPEN && write()));
  }

  #emit(event: Event): void {
    const ms = oneWayMs(this.#caller, this.#object);
    const deliver = () => this.#listeners.dispatchEvent(event);
    if (ms === 0 && this.#incoming.isEmpty) deliver();
    else void this.#incoming.push(ms, deliver);
  }
}

/** The sender may reuse its buffer once `send` returns. */
function copyOf(data: Message): string | Uint8Array {
  if (typeof data === 'string') return data;
  if (ArrayBuffer.isView(data)) return new Uint8Array(data.buffer, data.byteOffset, data.byteLength).slice();
  return new Uint8Array(data.slice(0));
}

/** The calls in a frame of `src/protocol/wire/channel.ts`; none for any other message. */
function callsIn(message: string | Uint8Array): { operation: string; bytes: number }[] {
  if (typeof message === 'string') return [];
  const calls = [];
  try {
    for (const reader = new Reader(message); !reader.done;) {
      reader.varint();
      calls.push({ operation: reader.string().split('?')[0]!, bytes: reader.bytes().length });
    }
  } catch {
    return [];
  }
  return calls.every(({ operation }) => /^[\w-]+$/.test(operation)) ? calls : [];
}
