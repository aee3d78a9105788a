import { isObject, type JsonObject } from '../../machinery/api/object.ts';
import { plainValue } from '../../machinery/codec/json/json.ts';
import { decodeTyped } from '../../machinery/codec/typed.ts';
import type { Connection } from './connection.ts';
import { answerTo, HookError } from './hook.ts';
import { boundedText } from './response-text.ts';
import { type Outbound, OutboundError, type OutboundRequest } from './types.ts';

/** First pause between two tries, by how much each is longer, and how many tries there are (upstream's defaults). */
const FIRST_PAUSE_MS = 500;
const PAUSE_FACTOR = 1.5;
const TRIES = 5;
const TRANSIENT: ReadonlySet<number> = new Set([429, 500, 504]);
const LARGEST_BYTES = 1 << 20;

/** There is no usable answer. The message is client-go's, and may hold what the webhook said. */
export class ReviewError extends Error {}

/** What a review needs of its surroundings. */
export interface ReviewRuntime {
  outbound: Outbound;
  /** Waits so many milliseconds. */
  sleep: (milliseconds: number) => Promise<void>;
}

/** An answer that is no review, and whether to try again. */
class Refusal extends ReviewError {
  readonly again: boolean;
  constructor(message: string, again: boolean) {
    super(message);
    this.again = again;
  }
}

const isRetryable = (error: unknown): boolean =>
  error instanceof Refusal ? error.again : error instanceof OutboundError && error.isReset;

/** Statuses of answers after which client-go tries again. */
export const isTransient = (status: number): boolean => TRANSIENT.has(status);

/** Tries up to five times, as long as `again` says so of what was thrown; the second follows after `firstPause` ms. */
export async function withRetries<T>(
  attempt: () => Promise<T>,
  again: (error: unknown) => boolean,
  sleep: ReviewRuntime['sleep'],
  firstPause = FIRST_PAUSE_MS,
): Promise<T> {
  let pause = firstPause;
  for (let left = TRIES - 1; ; left--) {
    try {
      return await attempt();
    } catch (error) {
      if (left === 0 || !again(error)) throw error;
      await sleep(pause);
      pause *= PAUSE_FACTOR;
    }
  }
}

/** A review as it is sent: its status says nothing yet. */
export interface Review extends JsonObject {
  apiVersion: string;
  kind: string;
  spec: JsonObject;
  status: JsonObject;
}

/**
 * Sends a review (TokenReview, SubjectAccessReview) to a webhook and gives the `status` of the one that it answers. An
 * answer that is transient is tried again. Throws ReviewError.
 */
export async function sendReview(
  review: Review,
  connection: Connection,
  timeoutMilliseconds: number,
  { outbound, sleep }: ReviewRuntime,
): Promise<JsonObject> {
  const attempt = () => tryOnce(review, connection, timeoutMilliseconds, outbound);
  try {
    return await withRetries(attempt, isRetryable, sleep);
  } catch (error) {
    if (error instanceof Refusal) throw error;
    throw new ReviewError(error instanceof Error ? error.message : String(error));
  }
}

async function tryOnce(
  review: Review,
  connection: Connection,
  timeoutMilliseconds: number,
  outbound: Outbound,
): Promise<JsonObject> {
  const body = JSON.stringify({ ...review, metadata: {} });
  const response = await outbound(postRequest(connection, body, timeoutMilliseconds));
  const text = await boundedText(response, LARGEST_BYTES);
  if (text === undefined) throw new Refusal('the webhook answers too much', false);
  try {
    // A field of the wrong type fails the call. The status of v1beta1 has the same fields as that of v1.
    const version = review.apiVersion.replace('v1beta1', 'v1');
    const { status } = decodeTyped(plainValue(answerTo(review, response, text)), version, review.kind).object;
    return isObject(status) ? status : {};
  } catch (error) {
    if (!(error instanceof HookError)) throw error;
    throw new Refusal(error.message, isTransient(response.status) || response.headers.has('retry-after'));
  }
}

/** The request with which client-go posts JSON to the server of a kubeconfig. */
export function postRequest(connection: Connection, body: string, timeoutMilliseconds: number): OutboundRequest {
  const { server, authority, insecure, serverName, identity, authorization } = connection;
  const url = new URL(server);
  const timeout = timeoutMilliseconds < 1000 ? `${timeoutMilliseconds}ms` : `${timeoutMilliseconds / 1000}s`;
  url.searchParams.set('timeout', timeout);
  return {
    url: url.href,
    method: 'POST',
    headers: {
      'content-type': 'application/json',
      accept: 'application/json, */*',
      ...(authorization === '' ? {} : { authorization }),
    },
    body,
    authority,
    insecure,
    ...(serverName === '' ? {} : { serverName }),
    ...(identity && { identity }),
    timeoutMilliseconds,
  };
}
