/** JSON bodies of Gunwale's own routes, which are not Kubernetes objects. */
import * as v from 'valibot';
import { badRequest } from '../../machinery/status/status.ts';
import type { ClientRequest } from '../request/client-request.ts';
import { readBody } from './body.ts';

/** An empty body counts as `{}`. Throws 400 with the name of the invalid field. */
export async function readJson<T>(request: ClientRequest, schema: v.GenericSchema<unknown, T>): Promise<T> {
  const text = new TextDecoder().decode(await readBody(request)) || '{}';
  const isObject = v.check((value: unknown) => !Array.isArray(value), 'must be an object');
  const json = v.pipe(v.string(), v.parseJson(undefined, 'not JSON'), isObject, schema);
  const result = v.safeParse(json, text, { abortEarly: true });
  if (result.success) return result.output;
  const [issue] = result.issues;
  throw badRequest(`${v.getDotPath(issue) ?? 'body'}: ${issue.expected === 'never' ? 'unknown field' : issue.message}`);
}

export const respondJson = (body: object, status = 200): Response =>
  Response.json(body, { status, headers: { 'Cache-Control': 'no-store' } });
