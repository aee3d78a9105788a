import { withCause } from '../../machinery/status/server-causes.ts';
import {
  expired,
  internalError,
  plainError,
  requestEntityTooLarge,
  resourceVersionTooLarge,
  StatusError,
  serviceUnavailable,
  timeout,
  tooManyRequests,
} from '../../machinery/status/status.ts';
import { logLimited } from '../../protocol/platform-errors.ts';
import { ReplacedError } from '../../protocol/services/loops-generation.ts';
import { isAtSpendingLimit, noteSpendingLimit, SPENDING_LIMIT } from '../../protocol/spending-limit.ts';
import { EpochEndedError } from '../../protocol/storage/epoch.ts';
import {
  CompactedError,
  FutureRevisionError,
  isUnreachable,
  NoSpaceError,
  OutcomeUnknownError,
  OverloadedError,
  RECOVERY_GUIDE,
  StorageLostError,
  TooLargeError,
  UnavailableError,
} from '../../protocol/storage/keyspace.ts';
import { StorageFailedError } from '../../protocol/storage/storage-error.ts';
import { DeadlineExceededError } from '../../protocol/storage/write-deadline.ts';
import { MemoryExhaustedError } from '../../util/memory-budget.ts';
import type { ClientRequest } from './client-request.ts';
import { encodeTree } from './encode.ts';
import { negotiateError, wantsPretty } from './negotiate.ts';

/** kubectl drops the message of a failed discovery, but prints a warning. */
function storageLost({ message }: StorageLostError): StatusError {
  const error = plainError(message);
  error.headers.Warning = `299 - "the storage of this cluster is missing: see ${RECOVERY_GUIDE}"`;
  return withCause('StorageLost', error);
}

/** A write whose outcome is unknown keeps its 504. Without Retry-After, clients report it at once. */
function spendingLimit(failure: unknown): StatusError {
  const error = (failure instanceof OutcomeUnknownError ? timeout : serviceUnavailable)(SPENDING_LIMIT);
  error.headers.Warning = `299 - "${SPENDING_LIMIT}"`;
  return withCause('SpendingLimit', error);
}

/** What a client is told of an error that is not a StatusError; undefined for faults of the server's own. */
function statusOf(error: unknown): StatusError | undefined {
  if (error instanceof StatusError) return error;
  if (noteSpendingLimit(error) || (isUnreachable(error) && isAtSpendingLimit())) return spendingLimit(error);
  if (error instanceof FutureRevisionError) return resourceVersionTooLarge(error.requested, error.current);
  if (error instanceof CompactedError) return expired('The resourceVersion for the provided list is too old.');
  if (error instanceof StorageFailedError) return plainError(error.message);
  if (error instanceof OutcomeUnknownError && error.cause instanceof StorageFailedError) return timeout(error.message);
  if (error instanceof OutcomeUnknownError || error instanceof DeadlineExceededError)
    return timeout('request did not complete within the allotted timeout');
  if (error instanceof OverloadedError) return tooManyRequests('the server has received too many requests', 1);
  if (error instanceof MemoryExhaustedError) return tooManyRequests(`${error.message}, please try again later`, 1);
  // No Retry-After, which client-go follows, and no 409, after which kubectl repeats a patch.
  if (error instanceof EpochEndedError || error instanceof ReplacedError) return serviceUnavailable(error.message);
  if (error instanceof NoSpaceError) return plainError('etcdserver: mvcc: database space exceeded');
  if (error instanceof TooLargeError) return requestEntityTooLarge(`Request entity too large: ${error.message}`);
  if (error instanceof StorageLostError) return storageLost(error);
  if (error instanceof UnavailableError) return plainError('the keyspace has no quorum of replicas');
  return undefined;
}

/**
 * The answer to an error, in the form that the client accepts: its Status, or a bare 500 for what no client may know,
 * which is logged instead.
 */
export function answerError(error: unknown, request: ClientRequest, query: URLSearchParams): Response {
  let known = statusOf(error);
  if (known === undefined) {
    logLimited('request failed', String(error instanceof Error ? error.stack : error));
    known = internalError('the request could not be served');
  }
  const form = negotiateError(request.headers.get('accept'), wantsPretty(query, request.headers.get('user-agent')));
  const headers = new Headers({ 'Content-Type': form.contentType, ...known.headers });
  return new Response(encodeTree(known.status, form, 'v1', 'Status'), { status: known.status.code, headers });
}

/** An error without a Status: a line of plain text, as Go's net/http writes it. */
export function plainText(line: string, status: number): Response {
  const headers = { 'Content-Type': 'text/plain; charset=utf-8', 'X-Content-Type-Options': 'nosniff' };
  return new Response(`${line}\n`, { status, headers });
}

const entities: Readonly<Record<string, string>> = { '&': '&amp;', '<': '&lt;', '>': '&gt;' };

/** A request that could not be told or authorized: plain text 500, as upstream's filters answer. */
export function plainInternalError(uri: string, why: string): Response {
  const text = `Internal Server Error: ${JSON.stringify(uri)}: ${why}`;
  return plainText(
    text.replace(/[&<>]/g, (c) => entities[c]!),
    500,
  );
}
