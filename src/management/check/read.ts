/** Lists for the report, a page at a time. */

import { at, objects, text } from '../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../machinery/api/object.ts';

/** Resolves with undefined for an API that is not served, and for an optional one that the user may not read. */
export type Get = (path: string, isOptional?: boolean) => Promise<unknown>;

export const optionally =
  (get: Get): Get =>
  (path) =>
    get(path, true);

export const PAGE_OBJECTS = 250;
const CLUSTER_WIDE = ['nodes', 'ingressclasses', 'apiservices', 'resourceslices'];
const COLLECTION = /^(\/api\/v1|\/apis\/[^/]+\/[^/]+)\/([a-z]+)(\?.*)$/;

/** The resource that a path of the report lists, if that is namespaced. */
export function namespacedResourceOf(path: string): string | undefined {
  const resource = COLLECTION.exec(path.replace(/\/namespaces\/[^/]{1,200}\//, '/'))?.[2];
  return resource === undefined || CLUSTER_WIDE.includes(resource) ? undefined : resource;
}

/** Narrows a path of the report to a namespace, unless that is empty. */
export const pathInNamespace = (path: string, namespace: string): string =>
  namespace !== '' && namespacedResourceOf(path) !== undefined
    ? path.replace(COLLECTION, `$1/namespaces/${encodeURIComponent(namespace)}/$2$3`)
    : path;

/** The namespaced resources that a user may not list, and that the report therefore leaves out. */
export class Forbidden {
  readonly #namespace: string;
  readonly #resources = new Set<string>();

  constructor(namespace: string) {
    this.#namespace = namespace;
  }

  add(path: string): void {
    const resource = namespacedResourceOf(path);
    // A read beyond the report's namespace is repeated within it.
    if (resource !== undefined && pathInNamespace(path, this.#namespace) === path) this.#resources.add(resource);
  }

  get note(): string | undefined {
    const names = [...this.#resources].sort().join(', ');
    return names === '' ? undefined : `Not checked, because you may not list them: ${names}.`;
  }
}

export async function* listAll(
  get: Get,
  path: string,
  fieldSelector = '',
  labelSelector = '',
): AsyncGenerator<KubeObject, void> {
  for (let token = ''; ;) {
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

/** Undefined if the list cannot be read. */
export async function summarizeAll<T>(
  get: Get,
  path: string,
  summarize: (object: KubeObject) => T | undefined,
  fieldSelector = '',
): Promise<T[] | undefined> {
  let isReadable = true;
  const noting: Get = async (page) => {
    const result = await get(page);
    isReadable &&= result !== undefined;
    return result;
  };
  const summaries: T[] = [];
  for await (const object of listAll(noting, path, fieldSelector)) {
    const summary = summarize(object);
    if (summary !== undefined) summaries.push(summary);
  }
  return isReadable ? summaries : undefined;
}

/** An empty array if there is none, and undefined if the list cannot be read. */
export async function readFirst(get: Get, path: string, labelSelector = ''): Promise<KubeObject[] | undefined> {
  const page = (await get(`${path}?${new URLSearchParams({ limit: '1', labelSelector })}`, true)) as
    | JsonObject
    | undefined;
  return page && (objects(page.items) as KubeObject[]);
}
