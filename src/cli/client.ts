/** HTTPS client of the commands. Honors HTTPS_PROXY and NO_PROXY, as kubectl and wrangler do. */
import type { IncomingMessage } from 'node:http';
import { Agent, type RequestOptions, request } from 'node:https';
import { pipeline, type Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { createGunzip } from 'node:zlib';
import * as v from 'valibot';
import { UsageError } from '../local/usage.ts';
import type { Connection } from '../outbound/connection.ts';

const REQUEST_MS = 30_000;
const STATUS = v.pipe(v.string(), v.parseJson(), v.object({ kind: v.literal('Status'), message: v.string() }));
const LOOPBACK = /^(localhost|127\.[\d.]+|\[::1\])$/;

export type Target = Pick<Connection, 'server'> & Partial<Connection>;

/** A failed request. `status` is undefined if no complete response arrived. */
export class RequestError extends UsageError {
  readonly status: number | undefined;

  constructor(status: number | undefined, reason: string) {
    super(`${status ?? 'The cluster cannot be reached'}: ${reason}`);
    this.status = status;
  }
}

/** An error that the cluster sent, and not something in front of it. */
export class ApiError extends RequestError {}

export function hasStatus(error: unknown, ...statuses: number[]): boolean {
  return error instanceof RequestError && error.status !== undefined && statuses.includes(error.status);
}

export class Client {
  readonly target: Target;
  readonly #timeoutMs: number;

  constructor(target: Target, timeoutMs = REQUEST_MS) {
    if (!target.server.startsWith('https://')) throw new UsageError(`The server ${target.server} is not an https URL.`);
    this.target = target;
    this.#timeoutMs = timeoutMs;
  }

  /** A client of the same server with only these credentials. */
  withCredentials(credentials: Pick<Target, 'authorization' | 'identity'>): Client {
    return new Client({ ...this.target, authorization: '', identity: undefined, ...credentials }, this.#timeoutMs);
  }

  async json<T>(method: string, path: string, body?: object): Promise<T> {
    const content = await this.text(method, path, body);
    try {
      return JSON.parse(content) as T;
    } catch {
      throw new RequestError(undefined, `${this.target.server} returned "${excerpt(content)}" instead of JSON`);
    }
  }

  async text(method: string, path: string, body?: object): Promise<string> {
    return text(await this.stream(method, path, body)).catch(this.#failed);
  }

  /** The decoded body of a 2xx response. It is destroyed at the timeout. */
  async stream(method: string, path: string, body?: object): Promise<Readable> {
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request(this.target.server.replace(/\/$/, '') + path, { ...this.#options(), method }, resolve)
        .on('error', reject)
        .end(body && JSON.stringify(body));
    }).catch(this.#failed);
    // Errors of the pipeline reach the reader through its last stream.
    const decoded =
      response.headers['content-encoding'] === 'gzip' ? pipeline(response, createGunzip(), () => {}) : response;
    if (response.statusCode! < 300) return decoded;
    throw errorOf(response.statusCode, await text(decoded).catch(this.#failed));
  }

  #options(): RequestOptions {
    const { server, authority, identity, insecure, serverName, authorization } = this.target;
    return {
      agent: new Agent(
        LOOPBACK.test(new URL(server).hostname) ? {} : { proxyEnv: process.env, timeout: this.#timeoutMs },
      ),
      signal: AbortSignal.timeout(this.#timeoutMs),
      rejectUnauthorized: !insecure,
      ...(authority && { ca: authority }),
      ...(serverName && { servername: serverName }),
      ...(identity && { cert: identity.certificate, key: identity.key }),
      headers: {
        // kubectl accepts gzip, and compression is what makes proxies buffer a watch.
        'accept-encoding': 'gzip',
        'content-type': 'application/json',
        'user-agent': 'gunwale',
        ...(authorization && { authorization }),
      },
    };
  }

  readonly #failed = (error: NodeJS.ErrnoException): never => {
    const reason = error.name === 'AbortError' ? `no response within ${this.#timeoutMs / 1000} s` : error.message;
    throw new RequestError(undefined, reason || String(error.code));
  };
}

const excerpt = (content: string): string =>
  content
    .replace(/[\s\p{Cc}]+/gu, ' ')
    .trim()
    .slice(0, 300);

function errorOf(status: number | undefined, content: string): RequestError {
  const parsed = v.safeParse(STATUS, content);
  return parsed.success ? new ApiError(status, parsed.output.message) : new RequestError(status, excerpt(content));
}
