import type { ClientRequest } from '../../apiserver/request/client-request.ts';
import { encodeFanOut, type FanOutFrame, type FanOutOffer } from '../../protocol/fan-out.ts';
import { settledElsewhere } from '../../util/settled-elsewhere.ts';

/** Bytes that may wait for the front. */
const WAITING_BYTES = 4 << 20;
/** A message is sent when it has so many bytes, or nothing more waits. */
const MESSAGE_BYTES = 256 << 10;
/** The runtime takes a request for hung that waits for nothing but other requests: this one always has a timer. */
const BEAT_MS = 60_000;
/** What a frame takes beside its bytes, roughly. */
const FRAME_BYTES = 64;

/** Set by the front: a client has no hold on it. */
const offerOf = (request: ClientRequest): FanOutOffer | undefined =>
  (request.cf as { fanOut?: FanOutOffer } | undefined)?.fanOut;

/** Whether a request is the front's own, for the stream. */
export const isForFanOut = (request: ClientRequest): boolean => offerOf(request)?.isStream === true;

type Parts = readonly Uint8Array[];
type Waiting = FanOutFrame & { order: number };

/**
 * A stream from an isolate to the front before it, where that offers to take one: events that many watches get go there
 * once, with the numbers of the answers that they are for. The requests of those watches need not be woken for it, which
 * costs the runtime many times what the events cost.
 */
export class FanOut {
  /** The writer of the stream, if the front has asked for one: each request of its takes the place of the one before. */
  #writer: WritableStreamDefaultWriter<Uint8Array> | undefined;
  #answers = 0;
  #order = 0;
  /** Answers that come over this stream from now on: told ahead of all that waits. */
  #joining: FanOutFrame[] = [];
  #waiting: Waiting[] = [];
  #waitingBytes = 0;
  /** Frames of `#waiting` that more answers may share, by their first part. */
  readonly #shared = new Map<Uint8Array, Extract<Waiting, { type: 'data' }>>();
  #wake: (() => void) | undefined;
  /** Writes that wait for room, oldest first. There are none while there is room. */
  readonly #blocked: { send: () => void; result: PromiseWithResolvers<void> }[] = [];

  /** Serves the front's request for the stream. */
  serve(signal: AbortSignal): Response {
    const { readable, writable } = new IdentityTransformStream();
    const writer = writable.getWriter();
    this.#forget();
    this.#writer = writer;
    const timer = setInterval(() => undefined, BEAT_MS);
    const stop = () => {
      clearInterval(timer);
      if (this.#writer !== writer) return;
      this.#writer = undefined;
      this.#forget();
    };
    signal.addEventListener('abort', stop, { once: true });
    this.#run(writer).catch(stop);
    return new Response(readable);
  }

  /** An answer that may go on over this stream, if the request came from a front that takes one. */
  answerTo(request: ClientRequest): SharedAnswer | undefined {
    const offer = offerOf(request);
    return offer && new SharedAnswer(this, ++this.#answers, offer.header);
  }

  /** Whether it takes more now. */
  get hasRoom(): boolean {
    return this.#writer !== undefined && this.#waitingBytes < WAITING_BYTES;
  }

  /** Calls `send` once there is room, in the order of arrival. Rejects when the stream is lost. */
  whenRoom(send: () => void): Promise<void> {
    const result = settledElsewhere();
    this.#blocked.push({ send, result });
    this.#unblock();
    return result.promise;
  }

  /** From here on an answer comes over this stream, after so many bytes of its own. */
  join(answer: number, after: number): void {
    this.#joining.push({ type: 'join', response: answer, after });
  }

  /**
   * Sends parts to an answer, together with others that get the same. `last`: the order of the frame that it got last.
   * Returns the order of this one.
   */
  data(answer: number, parts: Parts, last: number): number {
    const known = this.#shared.get(parts[0]!);
    if (known !== undefined && known.order > last && isSame(known.parts, parts)) {
      known.answers.push(answer);
      return known.order;
    }
    const frame = { type: 'data' as const, answers: [answer], parts, order: 0 };
    this.#shared.set(parts[0]!, frame);
    for (const part of parts) this.#waitingBytes += part.length;
    return this.#add(frame);
  }

  end(answer: number): void {
    if (this.#writer !== undefined) this.#add({ type: 'end', response: answer });
  }

  #add(frame: FanOutFrame): number {
    const waiting = Object.assign(frame, { order: ++this.#order });
    this.#waiting.push(waiting);
    this.#waitingBytes += FRAME_BYTES;
    this.#wake?.();
    return waiting.order;
  }

  async #run(writer: WritableStreamDefaultWriter<Uint8Array>): Promise<void> {
    while (this.#writer === writer) {
      if (this.#waiting.length > 0) {
        const message = this.#message();
        this.#unblock();
        await writer.write(message);
        continue;
      }
      const woken = settledElsewhere();
      this.#wake = woken.resolve;
      await woken.promise;
    }
  }

  #unblock(): void {
    if (this.#writer === undefined) this.#rejectBlocked();
    while (this.hasRoom && this.#blocked.length > 0) {
      const { send, result } = this.#blocked.shift()!;
      send();
      result.resolve();
    }
  }

  #rejectBlocked(): void {
    for (const { result } of this.#blocked.splice(0)) result.reject(new Error('the stream to the proxy is lost'));
  }

  #message(): Uint8Array {
    let bytes = 0;
    let count = 0;
    for (; count < this.#waiting.length && bytes < MESSAGE_BYTES; count++) bytes += sizeOf(this.#waiting[count]!);
    const frames = this.#waiting.splice(0, count);
    this.#waitingBytes -= bytes;
    this.#shared.clear();
    return encodeFanOut([...this.#joining.splice(0), ...frames], bytes);
  }

  #forget(): void {
    this.#joining = [];
    this.#waiting = [];
    this.#waitingBytes = 0;
    this.#shared.clear();
    this.#rejectBlocked();
  }
}

/** One answer of which a part goes over the isolate's stream: from the first time that it can, all that follows. */
export class SharedAnswer {
  /** Tells the front the number of this answer. */
  readonly header: readonly [name: string, value: string];
  readonly #fanOut: FanOut;
  readonly #number: number;
  /** Whether the rest of it goes over the stream. */
  isShared = false;
  /** Order of the last frame. */
  #last = 0;

  constructor(fanOut: FanOut, number: number, header: string) {
    this.#fanOut = fanOut;
    this.#number = number;
    this.header = [header, String(number)];
  }

  get hasRoom(): boolean {
    return this.#fanOut.hasRoom;
  }

  /** Sends parts, also from within another request. `own`: bytes that were sent the answer's own way before. */
  send(parts: Parts, own: number): void {
    if (parts.length === 0) return;
    if (!this.isShared) this.#fanOut.join(this.#number, own);
    this.isShared = true;
    this.#last = this.#fanOut.data(this.#number, parts, this.#last);
  }

  /** Sends parts of an answer that is shared, as soon as there is room. Rejects when the stream is lost. */
  write(parts: Parts): Promise<void> {
    return this.#fanOut.whenRoom(() => this.send(parts, 0));
  }

  end(): void {
    if (this.isShared) this.#fanOut.end(this.#number);
  }
}

const sizeOf = (frame: FanOutFrame): number =>
  FRAME_BYTES + (frame.type === 'data' ? frame.parts.reduce((sum, part) => sum + part.length, 0) : 0);

const isSame = (a: Parts, b: Parts): boolean => a.length === b.length && a.every((part, at) => part === b[at]);
