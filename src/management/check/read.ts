/** Lists for the report, a page at a time. */

import { at, objects, text } from '../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../machinery/api/object.ts';

/** Resolves with undefined for an API that is not served. */
export type Get = (path: string) => Promise<unknown>;

const PAGE_OBJECTS = 250;
const CLUSTER_WIDE = ['nodes', 'ingressclasses'];
const COLLECTION = /^(\/api\/v1|\/apis\/[^/]+\/[^/]+)\/([a-z]+)(\?.*)$/;

/** The resource that a path of the report lists, if that is namespaced. */
export function namespacedResourceOf(path: string): string | undefined {
  const resource = COLLECTION.exec(path)?.[2];
  return resource === undefined || CLUSTER_WIDE.includes(resource) ? undefined : resource;
}

/** Narrows a path of the report to a namespace, unless that is empty. */
export const pathInNamespace = (path: string, namespace: string): string =>
  namespace !== '' && namespacedResourceOf(path) !== undefined
    ? path.replace(COLLECTION, `$1/namespaces/${encodeURIComponent(namespace)}/$2$3`)
    : path;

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
