/** Reads the source cluster. This is the only module that talks to it, and it sends nothing but GET. */
import { Buffer } from 'node:buffer';
import { UsageError } from '../../local/usage.ts';
import { at, objects, text } from '../../machinery/api/fields.ts';
import { isObject, type JsonObject, type JsonValue } from '../../machinery/api/object.ts';
import { parseTree } from '../../machinery/codec/json/json.ts';
import { type Client, hasStatus, RequestError } from '../shared/client.ts';
import { retry } from '../shared/retry.ts';

const PAGE_OBJECTS = 250;
const MAX_RESPONSE_MIB = 16;
/** For throttling and lost connections. */
const PATIENCE_MS = 60_000;
/** Shorter, because a resource whose conversion webhook is down fails for good. */
const SERVER_ERROR_MS = 5_000;

/** The source responded, but with something that cannot be used. */
export class BadResponse extends UsageError {}
class LargeResponse extends BadResponse {}

const isUnreachable = (error: unknown): boolean => error instanceof RequestError && error.status === undefined;

/** Whether an error concerns one path only, so that the rest can still be read. */
export const isLocalFailure = (error: unknown): error is RequestError | BadResponse =>
  error instanceof BadResponse || (error instanceof RequestError && !isUnreachable(error) && !hasStatus(error, 401));

/** A parser's message would quote the text, which may be a Secret. */
function parsed(body: Buffer): JsonValue {
  try {
    return parseTree(body.toString());
  } catch {
    return null;
  }
}

export class Source {
  readonly #client: Pick<Client, 'transfer'>;
  /** A wrong address fails at once. */
  #hasResponded = false;

  constructor(client: Pick<Client, 'transfer'>) {
    this.#client = client;
  }

  /** After a 401, a credential plugin runs again, so a token that expires during a long read is replaced. */
  get(path: string): Promise<JsonObject> {
    return this.#getPatiently(path).catch((error: unknown) => {
      if (!hasStatus(error, 401)) throw error;
      return this.#getPatiently(path);
    });
  }

  #getPatiently(path: string): Promise<JsonObject> {
    return retry(
      PATIENCE_MS,
      () =>
        retry(
          SERVER_ERROR_MS,
          () => this.#getOnce(path),
          (error) => hasStatus(error, 500, 502, 503, 504),
        ),
      (error) => hasStatus(error, 429) || (this.#hasResponded && isUnreachable(error)),
    );
  }

  /** The items of a collection. Pages get smaller if its objects are large. */
  async *list(path: string): AsyncGenerator<JsonObject, void> {
    for (let [limit, token] = [PAGE_OBJECTS, '']; ;) {
      const query = new URLSearchParams({ limit: String(limit), ...(token !== '' && { continue: token }) });
      const page = await this.get(`${path}?${query}`).catch((error: unknown) => {
        if (!(error instanceof LargeResponse) || limit === 1) throw error;
        limit = Math.ceil(limit / 5);
      });
      if (page === undefined) continue;
      if (page.items !== null && !Array.isArray(page.items)) throw new BadResponse('the response is not a list');
      const next = text(at(page, 'metadata', 'continue'));
      if (next !== '' && next === token) throw new BadResponse('the list does not advance');
      yield* objects(page.items);
      if (next === '') return;
      token = next;
    }
  }

  async #getOnce(path: string): Promise<JsonObject> {
    const { body } = await this.#client.transfer('GET', path, { headers: { accept: 'application/json' } });
    this.#hasResponded = true;
    const chunks: Buffer[] = [];
    let bytes = 0;
    try {
      for await (const chunk of body as AsyncIterable<Buffer>) {
        bytes += chunk.length;
        if (bytes > MAX_RESPONSE_MIB << 20) throw new LargeResponse(`the response exceeds ${MAX_RESPONSE_MIB} MiB`);
        chunks.push(chunk);
      }
    } catch (error) {
      throw error instanceof BadResponse ? error : new RequestError(undefined, (error as Error).message);
    }
    const value = parsed(Buffer.concat(chunks));
    if (isObject(value)) return value;
    throw new BadResponse('the response is not a JSON object');
  }
}
