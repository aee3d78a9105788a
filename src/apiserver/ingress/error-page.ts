/** Turns any error into a page for a visitor. */
import { statusHasCause } from '../../machinery/status/server-causes.ts';
import { StatusError } from '../../machinery/status/status.ts';
import type { ClientRequest } from '../request/client-request.ts';
import { answerError, plainText } from '../request/error-response.ts';
import { overloaded, Page, unknownHost } from './page.ts';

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
