import type { Refusal } from './request-head.ts';
import type { ResponseHandler } from './response-parser.ts';

/** What happens to one request: exactly one of `end` and `fail` comes last, and nothing after `abort`. */
export interface ResponseSink extends ResponseHandler {
  /** HEAD answers have no body whatever their headers say. */
  readonly headRequest: boolean;
  /** Bytes of the answer that wait for the client. */
  readonly unsent: number;
  /** The answer is complete; after 101, the upstream closed its side. */
  end(): void;
  /** The upstream broke off; with `failure`, what the client may be told if it got no answer yet. */
  fail(failure: Refusal | undefined): void;
  /** The upstream can take more of the request's body again. */
  drained(): void;
  /** The request was let go of: nothing more comes. */
  released?(): void;
}

/** Where the Worker's runtime listens. */
export type UpstreamAddress = { path: string } | { port: number; host: string };
