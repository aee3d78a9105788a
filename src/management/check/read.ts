/** Lists for the report, a page at a time. */

import { at, objects, text } from '../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../machinery/api/object.ts';

/** Resolves with undefined for an API that is not served. */
export type Get = (path: string) => Promise<unknown>;

const PAGE_OBJECTS = 250;

export async function* listAll(
  get: Get,
  path: string,
  fieldSelector = '',
  labelSelector = '',
): AsyncGenerator<KubeObject, void> {
  for (let token = ''; ; ) {
    const query = new URLSearchParams({
      limit: String(PAGE_OBJECTS),
      fieldSelector,
      ...(labelSelector && { labelSelector }),
      continue: token,
    });
    const page = (await get(`${path}?${query}`)) as JsonObject | undefined;
    yield* objects(page?.items) as KubeObject[];
    token = text(at(page, 'metadata', 'continue'));
    if (token === '') return;
  }
}
