/** What a visitor sees in place of the application. Anyone may read it, so it names no address or cluster. */
import { statusHasCause } from '../../machinery/status/server-causes.ts';
import { StatusError } from '../../machinery/status/status.ts';
import { UNKNOWN_HOST_PAGE } from '../../protocol/edge.ts';
import type { ClientRequest } from '../request/client-request.ts';
import { answerError, plainText } from '../request/error-response.ts';

export class Page extends Error {
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

export const unknownHost = (): Page => new Page(404, UNKNOWN_HOST_PAGE);

export const overloaded = (): Page =>
  new Page(429, 'This application is getting too many requests. Try again shortly.');

function pageFor(error: unknown, request: ClientRequest): Page {
  if (error instanceof Page) return error;
  if (error instanceof StatusError && statusHasCause(error.status, 'ClusterSuspended'))
    return new Page(503, 'The cluster of this application is suspended.');
  // It also logs an unexpected error.
  const { status } = answerError(error, request, new URLSearchParams());
  if (status === 404) return unknownHost();
  return status === 429 ? overloaded() : new Page(503, 'The cluster of this application is unavailable.');
}

export function errorPage(error: unknown, request: ClientRequest): Response {
  const { status, message } = pageFor(error, request);
  const response = plainText(message, status);
  response.headers.set('cache-control', 'no-store');
  if (status === 429) response.headers.set('retry-after', '1');
  return response;
}
