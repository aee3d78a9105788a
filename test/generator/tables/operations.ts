/** The published operations by path and method. */
import { mapValues } from '../json.ts';
import { type Content, type OpenApi, operationsIn, referenceName } from '../server/openapi.ts';
import { gvkText, KINDS } from './types.ts';

function schemaName(content: Content = {}): string | undefined {
  const schema = Object.values(content)[0]?.schema;
  return schema?.$ref === undefined ? schema?.type : referenceName(schema.$ref);
}

export function operationsTable({ v3 }: OpenApi): unknown {
  // Few lists of parameters and media types are distinct, so operations refer to them by index.
  const lists: string[][] = [];
  const indexOf = (list: string[]): number | undefined => {
    if (list.length === 0) return undefined;
    const index = lists.findIndex((known) => known.join() === list.join());
    return index >= 0 ? index : lists.push(list) - 1;
  };
  const operations: Record<string, Record<string, unknown>> = {};
  for (const { path, method, operation, shared } of v3.flatMap(({ paths }) => operationsIn(paths))) {
    const { operationId, parameters = [], requestBody, responses } = operation;
    const query = [...shared, ...parameters].filter((parameter) => parameter.in === 'query');
    operations[path] ??= {};
    operations[path][method] = {
      id: operationId,
      action: operation['x-kubernetes-action'],
      gvk: operation[KINDS] && gvkText(operation[KINDS]),
      query: indexOf(query.map(({ name }) => name).sort()),
      consumes: indexOf(Object.keys(requestBody?.content ?? {})),
      body: schemaName(requestBody?.content),
      responses: mapValues(responses, ({ content }) => schemaName(content) ?? null),
    };
  }
  return { lists, operations };
}
