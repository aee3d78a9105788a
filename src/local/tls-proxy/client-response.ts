import type { Writable } from 'node:stream';
import { localAnswer } from './local-answer.ts';
import type { Refusal } from './request-head.ts';
import type { Exchange, ResponseHead, ResponseSink } from './upstream-types.ts';

/** Writes a response to a client of any protocol, with backpressure, and cancels the request if the client leaves. */
export class ClientResponse implements ResponseSink {
  exchange: Exchange | undefined;
  readonly #output: Writable;
  readonly #writeHead: (head: ResponseHead) => void;
  #headSent = false;

  constructor(output: Writable, writeHead: (head: ResponseHead) => void) {
    this.#output = output;
    this.#writeHead = writeHead;
    output.on('drain', () => this.exchange?.resume());
    // A reset HTTP/2 stream emits 'aborted' and then 'end', which would make a partial body look complete.
    for (const event of ['aborted', 'error', 'close']) output.on(event, () => this.exchange?.abort());
  }

  head(head: ResponseHead): void {
    this.#headSent = true;
    try {
      this.#writeHead(head);
    } catch (error) {
      this.#refuseHead(error as NodeJS.ErrnoException);
    }
  }

  /** The client is gone, or a proxied backend sent a header that the protocol forbids. */
  #refuseHead({ code }: NodeJS.ErrnoException): void {
    const message = `The response has a header that cannot be passed on (${code}).`;
    const { head, body } = localAnswer({ status: 502, reason: 'BadGateway', message, plainText: true });
    try {
      this.#writeHead(head);
      this.#output.end(body);
      this.exchange?.abort();
    } catch {
      this.fail(undefined);
    }
  }

  body(bytes: Buffer): void {
    if (!this.#output.writableEnded && !this.#output.write(bytes)) this.exchange?.pause();
  }

  end(): void {
    this.#output.end();
  }

  fail(failure: Refusal | undefined): void {
    if (failure === undefined || this.#headSent) {
      this.#output.destroy(new Error('the response is incomplete'));
      return;
    }
    const { head, body } = localAnswer(failure);
    this.head(head);
    this.body(body);
    this.end();
  }
}
