/**
 * Lets the control loops delete a collection, or the objects of a definition, one page per request. The request header holds
 * the URI-encoded key to start after. The response has no body, and the same header if there is another page.
 */

import { badRequest } from '../../../machinery/status/status.ts';
import type { RequestContext } from '../../context/context.ts';

export const DELETE_CURSOR = 'Gunwale-Delete-After';

/** Undefined for an ordinary DELETE, and for any user but the server itself. */
export function deleteCursorOf({ request, user }: RequestContext): string | undefined {
  const cursor = user.name === 'system:apiserver' ? request.headers.get(DELETE_CURSOR) : null;
  try {
    return cursor === null ? undefined : decodeURIComponent(cursor);
  } catch {
    throw badRequest(`the header ${DELETE_CURSOR} is not URI-encoded`);
  }
}

export const respondWithCursor = (next: string | undefined): Response =>
  new Response(null, { headers: next === undefined ? {} : { [DELETE_CURSOR]: encodeURIComponent(next) } });
