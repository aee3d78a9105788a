import type { Field, Refusal } from './request-head.ts';

/** Without hop-by-hop headers. */
export interface ResponseHead {
  status: number;
  fields: Field[];
}

/** What happens to one request: exactly one of `end` and `fail` comes last, and nothing after `abort`. */
export interface ResponseSink {
  head(head: ResponseHead): void;
  body(bytes: Buffer): void;
  end(): void;
  /** The upstream broke off; with `failure`, what the client may be told if it got no answer yet. */
  fail(failure: Refusal | undefined): void;
}

/** A request in flight. */
export interface Exchange {
  /** Applies backpressure to the response. */
  pause(): void;
  resume(): void;
  /** Cancels the request. The Worker's `request.signal` fires. */
  abort(): void;
}
