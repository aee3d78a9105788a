import { randomBytes } from 'node:crypto';
import { decodeFanOut, type FanOutOffer, LENGTH_BYTES } from '../../protocol/fan-out.ts';
import type { Exchange, ResponseSink } from './upstream-types.ts';

type Abortable = Pick<Exchange, 'abort'>;

/** A client for which so much waits is too slow for what it watches: its answer ends, as kube-apiserver's does. */
const MAX_UNSENT_BYTES = 4 * 1024 * 1024;
/** A join frame may arrive before the response's head. If the client has left, no head follows, and the events are dropped. */
const HEAD_TIMEOUT_MS = 10_000;

/**
 * The stream over which the Worker sends once what many answers have in common. It is opened when the first answer comes
 * that may go on over it.
 */
export class FanOut implements ResponseSink {
  readonly unsent = 0;
  /** In which answers say their number: random, so that nobody else's answer can. */
  readonly header = `x-${randomBytes(16).toString('hex')}`;
  readonly #open: (offer: FanOutOffer, sink: ResponseSink) => Abortable;
  readonly #answers = new Map<number, SharedAnswer>();
  #connection: Abortable | undefined;
  #rest: Buffer | undefined;

  /** `open` sends the request for the stream. */
  constructor(open: (offer: FanOutOffer, sink: ResponseSink) => Abortable) {
    this.#open = open;
  }

  /** The sink of an answer whose head is here; `abort` lets go of its request. */
  sinkOf(answer: number, sink: ResponseSink, abort: () => void): ResponseSink {
    this.#connection ??= this.#open({ header: this.header, isStream: true }, this);
    const shared = this.#answer(answer);
    shared.begin(sink, abort);
    return shared;
  }

  close(): void {
    this.#connection?.abort();
  }

  head(): void {}

  body(bytes: Buffer): void {
    const all = this.#rest === undefined ? bytes : Buffer.concat([this.#rest, bytes]);
    let at = 0;
    while (all.length - at >= LENGTH_BYTES) {
      const next = at + LENGTH_BYTES + all.readUInt32BE(at);
      if (next > all.length) break;
      this.#read(all.subarray(at + LENGTH_BYTES, next));
      at = next;
    }
    this.#rest = at < all.length ? Buffer.from(all.subarray(at)) : undefined;
  }

  end(): void {
    this.fail();
  }

  /** The stream is lost, and with it what its answers would have got: their clients go on from where they are. */
  fail(): void {
    this.#connection = undefined;
    this.#rest = undefined;
    for (const answer of this.#answers.values()) answer.lost();
  }

  #read(message: Buffer): void {
    for (const frame of decodeFanOut(message)) {
      if (frame.type === 'join') this.#answer(frame.response).join(frame.after);
      else if (frame.type === 'end') this.#answers.get(frame.response)?.shareEnded();
      else for (const answer of frame.answers) this.#answers.get(answer)?.share(frame.parts[0] as Buffer);
    }
  }

  #answer(number: number): SharedAnswer {
    const known = this.#answers.get(number);
    if (known !== undefined) return known;
    const made = new SharedAnswer(() => this.#answers.delete(number));
    this.#answers.set(number, made);
    return made;
  }
}

/**
 * An answer that begins on a connection of its own and may go on over the common stream. What comes there is held until all
 * before it is here.
 */
class SharedAnswer implements ResponseSink {
  readonly #forget: () => void;
  #sink: ResponseSink | undefined;
  #abort: () => void = () => undefined;
  /** Bytes that came on its own connection, and after how many the common stream goes on. */
  #own = 0;
  #joined = Number.POSITIVE_INFINITY;
  #held: Buffer[] = [];
  #heldBytes = 0;
  #headTimer: NodeJS.Timeout | undefined;
  #ownEnded = false;
  #shareEnded = false;
  /** Its client is gone or was too slow: the rest is for nobody. */
  #over = false;

  constructor(forget: () => void) {
    this.#forget = forget;
  }

  begin(sink: ResponseSink, abort: () => void): void {
    clearTimeout(this.#headTimer);
    this.#sink = sink;
    this.#abort = abort;
  }

  get unsent(): number {
    return this.#sink?.unsent ?? 0;
  }

  head(head: Parameters<ResponseSink['head']>[0]): void {
    this.#sink?.head(head);
    this.#goOn();
  }

  body(bytes: Buffer): void {
    this.#own += bytes.length;
    this.#sink?.body(bytes);
    this.#goOn();
  }

  end(): void {
    if (this.#joined < Number.POSITIVE_INFINITY && !this.#shareEnded) {
      // The Worker waits for long with this, so the rest is lost.
      this.fail(undefined);
      return;
    }
    this.#ownEnded = true;
    this.#goOn();
  }

  fail(failure: Parameters<ResponseSink['fail']>[0]): void {
    this.released();
    this.#sink?.fail(failure);
  }

  released(): void {
    this.#over = true;
    this.#held = [];
    if (this.#joined === Number.POSITIVE_INFINITY || this.#shareEnded) this.#forget();
  }

  /** From the common stream: it goes on after so many bytes of the answer's own. */
  join(after: number): void {
    this.#joined = after;
    if (this.#sink === undefined) this.#headTimer = setTimeout(() => this.lost(), HEAD_TIMEOUT_MS).unref();
  }

  /** From the common stream. */
  share(bytes: Buffer): void {
    if (this.#over) return;
    if (this.#joined === Number.POSITIVE_INFINITY) {
      // The join frame was lost with an earlier stream, and so were the events that followed it.
      this.lost();
      return;
    }
    if (this.#sink === undefined || this.#own < this.#joined || this.#held.length > 0) {
      this.#held.push(bytes);
      this.#heldBytes += bytes.length;
      // A client that has stopped reading also pauses its own connection, so it would never catch up.
      if (this.unsent > 0 && this.#heldBytes > MAX_UNSENT_BYTES) this.lost();
      return;
    }
    this.#sink.body(bytes);
    if (this.#sink.unsent > MAX_UNSENT_BYTES) this.#giveUp(this.#sink);
  }

  /** From the common stream: nothing more comes there. */
  shareEnded(): void {
    this.#shareEnded = true;
    if (this.#over) this.#forget();
    else this.#goOn();
  }

  /** Fails the answer. When the stream is lost, one that has not joined fails too: its join frame may have been on the way. */
  lost(): void {
    clearTimeout(this.#headTimer);
    this.#forget();
    if (this.#over) return;
    this.#over = true;
    this.#abort();
    this.#sink?.fail(undefined);
  }

  #goOn(): void {
    const sink = this.#sink;
    if (this.#over || sink === undefined) return;
    if (this.#own >= this.#joined) for (const bytes of this.#held.splice(0)) sink.body(bytes);
    const isWhole = this.#joined === Number.POSITIVE_INFINITY ? this.#ownEnded : this.#shareEnded;
    if (!isWhole || this.#held.length > 0) return;
    this.#forget();
    this.#giveUp(sink);
  }

  /** Ends the answer, and lets go of its request. */
  #giveUp(sink: ResponseSink): void {
    this.#over = true;
    this.#abort();
    sink.end();
  }
}
