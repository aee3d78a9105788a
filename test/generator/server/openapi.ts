import type { JsonObject } from '../json.ts';
import type { Client } from './client.ts';
import { type Discovery, type Gvk, rootOf } from './discovery.ts';
import { eventually } from './wait.ts';

export interface Parameter {
  name: string;
  in: string;
  /** In version 2, a reference to a shared parameter takes the place of all other properties. */
  $ref?: string;
  schema?: { $ref?: string };
}

/** By media type. */
export type Content = Record<string, { schema?: { $ref?: string; type?: string } }>;

export interface Operation {
  operationId: string;
  parameters?: Parameter[];
  requestBody?: { content: Content };
  responses: Record<string, { content?: Content }>;
  'x-kubernetes-action'?: string;
  'x-kubernetes-group-version-kind'?: Gvk;
}

/** The other properties are operations, by method. */
type PathItem = { parameters?: Parameter[] };
type Paths = Record<string, PathItem>;

export interface OpenApi {
  v2: { paths: Paths; definitions: Record<string, JsonObject>; parameters: Record<string, Parameter> };
  v3: { paths?: Paths; components?: { schemas?: Record<string, JsonObject> } }[];
}

/** The last segment of a `$ref`. */
export const referenceName = (reference: string): string => reference.slice(reference.lastIndexOf('/') + 1);

/** Every operation, with the parameters that it shares with the others of its path. */
export const operationsIn = (paths: Paths = {}) =>
  Object.entries(paths).flatMap(([path, { parameters: shared = [], ...methods }]) =>
    Object.entries<Operation>(methods).map(([method, operation]) => ({ path, method, operation, shared })),
  );

/** Waits until the aggregator has merged the documents of every served version. */
export function readOpenApi(client: Client, { versions }: Discovery): Promise<OpenApi> {
  return eventually(async () => {
    const index = await client.get<{ paths: Record<string, { serverRelativeURL: string }> }>('/openapi/v3');
    const v2 = await client.get<OpenApi['v2']>('/openapi/v2');
    for (const root of versions.map(({ name }) => rootOf(name)))
      if (!(root.slice(1) in index.paths && `${root}/` in v2.paths)) throw new Error(`OpenAPI lacks ${root}.`);
    const urls = Object.values(index.paths).map(({ serverRelativeURL }) => serverRelativeURL);
    return { v2, v3: await Promise.all(urls.map((url) => client.get<OpenApi['v3'][number]>(url))) };
  });
}
