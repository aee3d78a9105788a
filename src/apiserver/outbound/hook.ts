import { isObject, type JsonObject, type JsonValue } from '../../machinery/api/object.ts';
import { JsonSyntaxError, parseJson, REQUEST_LIMITS } from '../../machinery/codec/json/json.ts';
import { MAX_VALUES, treeSize } from '../../machinery/codec/limits.ts';
import { parseYaml, YamlSyntaxError } from '../../machinery/codec/yaml/yaml.ts';

/** Why a hook gave no usable answer; `code` is that of its answer, or of the Status that upstream makes of the failure. */
export class HookError extends Error {
  readonly code: number;
  constructor(message: string, code: number) {
    super(message);
    this.code = code;
  }
}
/** Go prints only so much of a body in an error. */
const MAX_SHOWN = 2048;

/** client-go cleans the path of a hook's URL, as Go's path.Join does. envtest relies on it: its paths start with `//`. */
export function withCleanPath(url: string): string {
  return url.replace(/^(\w+:\/\/[^/]*)(.*)$/s, (_, origin: string, path: string) => {
    const segments: string[] = [];
    for (const segment of path.split('/')) {
      if (segment === '..') segments.pop();
      else if (segment !== '' && segment !== '.') segments.push(segment);
    }
    return `${origin}/${segments.join('/')}`;
  });
}

/** What a peer answers to a review, decoded but unverified. Throws {@link HookError} in client-go's words. */
export function answerTo(review: JsonObject, response: Response, body: string): JsonObject {
  if (response.status < 200 || response.status > 206) throw refusal(response, body);
  // A conversion webhook returns the objects that it was sent.
  const maxValues = body.length > MAX_VALUES ? MAX_VALUES + treeSize(review).values : MAX_VALUES;
  return asKind(decodeResponse(response, body, maxValues), review);
}

const SENTENCES: ReadonlyMap<number, string> = new Map([
  [400, 'the server rejected our request for an unknown reason'],
  [401, 'the server has asked for the client to provide credentials'],
  [404, 'the server could not find the requested resource'],
  [405, 'the server does not allow this method on the requested resource'],
  [409, 'the server reported a conflict'],
  [422, 'the server rejected our request due to an error in our request'],
  [429, 'the server has received too many requests and has asked us to try again later'],
  [503, 'the server is currently unable to handle the request'],
  [504, 'the server was unable to return a response in the time allotted, but may still be processing the request'],
]);

/** What client-go says of an answer that is no success: its Status where it is one, else a sentence for the code. */
function refusal(response: Response, body: string): HookError {
  const { status } = response;
  const own = statusIn(body);
  if (own !== undefined) return new HookError(own, status);
  const type = response.headers.get('content-type') ?? '';
  const told = type === '' || type.startsWith('text/') ? body.slice(0, MAX_SHOWN).trim() : 'unknown';
  if (status === 403 || status === 415) return new HookError(told, status);
  if (status === 406)
    return new HookError(
      told === 'unknown' || told === ''
        ? 'the server was unable to respond with a content type that the client supports'
        : told,
      status,
    );
  const sentence = SENTENCES.get(status);
  if (sentence !== undefined) return new HookError(sentence, status);
  if (status >= 500)
    return new HookError(
      `an error on the server (${JSON.stringify(told)}) has prevented the request from succeeding`,
      status,
    );
  return new HookError(
    `the server responded with the status code ${status} but did not return more information`,
    status,
  );
}

function statusIn(body: string): string | undefined {
  try {
    const { value } = parseJson(body);
    const isStatus = isObject(value) && value.kind === 'Status' && value.apiVersion === 'v1';
    return isStatus && value.status !== 'Success' && typeof value.message === 'string' ? value.message : undefined;
  } catch {
    return undefined;
  }
}

/** The answer to a review is one of the same version and kind, which it need not say. Throws {@link HookError}. */
function asKind(answer: JsonObject, review: JsonObject): JsonObject {
  const { apiVersion = review.apiVersion, kind = review.kind } = answer;
  if (apiVersion === review.apiVersion && kind === review.kind) return { ...answer, apiVersion, kind };
  const named = (version: unknown, name: unknown) => `(${String(version).replace(/^.*\//, '')}.${String(name)})`;
  const [from, to] = [named(apiVersion, kind), named(review.apiVersion, review.kind)];
  throw new HookError(`converting ${from} to ${to}: unknown conversion`, UNREACHABLE_CODE);
}

/** What a body says: JSON, or YAML, which client-go takes as well. */
function parsed(body: string, values: number): JsonValue {
  try {
    return parseJson(body, { ...REQUEST_LIMITS, values }).value;
  } catch (error) {
    if (!(error instanceof JsonSyntaxError)) throw error;
    return parseYaml(body, values).value;
  }
}

function decodeResponse(response: Response, body: string, maxValues: number): JsonObject {
  const bad = (message: string) => new HookError(message, UNREACHABLE_CODE);
  if (body === '') {
    const type = response.headers.get('content-type') ?? 'application/json';
    throw bad(`0-length response with status code: ${response.status} and content type: ${type}`);
  }
  let value: JsonValue;
  try {
    value = parsed(body, maxValues);
  } catch (error) {
    if (!(error instanceof YamlSyntaxError)) throw error;
    throw bad(`couldn't get version/kind; json parse error: ${error.message}`);
  }
  if (!isObject(value)) {
    const what = Array.isArray(value) ? 'array' : typeof value;
    throw bad(
      `couldn't get version/kind; json parse error: json: cannot unmarshal ${what} into Go value of type struct { APIVersion string "json:\\"apiVersion,omitempty\\""; Kind string "json:\\"kind,omitempty\\"" }`,
    );
  }
  return value;
}

export const UNREACHABLE_CODE = 503;
