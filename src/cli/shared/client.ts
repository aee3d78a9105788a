/** HTTPS client of the commands. Honors HTTPS_PROXY and NO_PROXY, as kubectl and wrangler do. */

import type { IncomingHttpHeaders, IncomingMessage } from 'node:http';
import { Agent, type AgentOptions, type RequestOptions, request } from 'node:https';
import { pipeline, Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { createGunzip } from 'node:zlib';
import type { Connection, Credentials } from '../../apiserver/outbound/connection.ts';
import { type Status, statusOf } from '../../local/data/version-report.ts';
import { supportsProxies } from '../../local/private-node.mjs';
import { oneLine } from '../../local/terminal.ts';
import { UsageError } from '../../local/usage.ts';
import { type ServerCause, statusHasCause } from '../../machinery/status/server-causes.ts';
import { edgeRejection } from './edge-rejection.ts';
import type { ExecPlugin } from './exec-plugin.ts';

const REQUEST_MS = 30_000;
/** workerd closes a connection that was idle for 5 s. */
const MAX_IDLE_MS = 3000;
const LOOPBACK = /^((.+\.)?localhost|127\.[\d.]+|\[::1\])$/;

export const isLoopback = (url: string): boolean => LOOPBACK.test(new URL(url).hostname);

export function proxyOptions(url: string, proxyUrl?: string): AgentOptions {
  if (!proxyUrl && isLoopback(url)) return {};
  // An older Node.js would ignore the option and connect directly.
  if (!supportsProxies && (proxyUrl || process.env.HTTPS_PROXY || process.env.https_proxy))
    throw new UsageError(
      `${proxyUrl ? 'proxy-url' : 'HTTPS_PROXY'} needs Node.js 22.21 or 24.5, and this is ${process.version}.`,
    );
  return { proxyEnv: proxyUrl ? { HTTPS_PROXY: proxyUrl } : process.env };
}

export interface Target extends Partial<Connection> {
  server: string;
  proxyUrl?: string | undefined;
  /** Used only without `authorization` and `identity`, as in kubectl. */
  plugin?: ExecPlugin | undefined;
  /** The `Impersonate-` headers of every request. */
  impersonation?: Record<string, string[]> | undefined;
  /** Replaces the reason of a refused connection. */
  ifUnreachable?: string;
  /** Follows the message of a 401. */
  ifUnauthorized?: string | undefined;
}

/** How a connection verifies the server. */
export function trustOptions({ authority, insecure, serverName }: Target): AgentOptions {
  return {
    rejectUnauthorized: !insecure,
    // As for kubectl, an intermediate CA or the server's own certificate is enough.
    ...(authority && { ca: authority, allowPartialTrustChain: true }),
    ...(serverName && { servername: serverName }),
  };
}

export interface TransferOptions {
  /** Anything but bytes and streams is sent as JSON. */
  body?: object | Uint8Array | Readable | undefined;
  headers?: Record<string, string | string[]>;
  signal?: AbortSignal;
}

/** A 2xx response with its body decoded. */
export interface Transfer {
  headers: IncomingHttpHeaders;
  body: Readable;
}

/** A failed request. `status` is undefined if no complete response arrived. */
export class RequestError extends UsageError {
  readonly status: number | undefined;

  constructor(status: number | undefined, reason: string, cause?: unknown) {
    super(`${status ?? 'The cluster cannot be reached'}: ${oneLine(reason)}`);
    if (cause !== undefined) this.cause = cause;
    this.status = status;
  }
}

/** An error that the cluster sent, and not something in front of it. */
export class ApiError extends RequestError {
  readonly body: Status;

  constructor(status: number | undefined, message: string, details?: Status['details']) {
    super(status, message);
    this.body = { message, details };
  }
}

/** A setting or limit of the Cloudflare account has stopped the request, so repeating it cannot help. The message has the remedy. */
export class BlockedError extends RequestError {}

/** Never true of a {@link BlockedError}, whose status does not mean what the cluster's would. */
export function hasStatus(error: unknown, ...statuses: number[]): boolean {
  if (!(error instanceof RequestError) || error instanceof BlockedError) return false;
  return error.status !== undefined && statuses.includes(error.status);
}

/** For `catch`: gives undefined for these statuses, and throws any other error. */
export const ignoreStatus =
  (...statuses: number[]) =>
  (error: unknown): undefined => {
    if (!hasStatus(error, ...statuses)) throw error;
  };

export function hasCause(error: unknown, ...causes: ServerCause[]): boolean {
  return error instanceof ApiError && causes.some((cause) => statusHasCause(error.body, cause));
}

export class Client {
  readonly target: Target;
  readonly #timeoutMs: number;
  readonly #agent: Agent;

  constructor(target: Target, timeoutMs = REQUEST_MS) {
    if (!target.server.startsWith('https://')) throw new UsageError(`The server ${target.server} is not an https URL.`);
    this.target = target;
    this.#timeoutMs = timeoutMs;
    this.#agent = new Agent({ keepAlive: true, timeout: timeoutMs, ...proxyOptions(target.server, target.proxyUrl) });
    this.#agent.on('free', (socket) => socket.setTimeout(MAX_IDLE_MS));
  }

  /** A client of another URL with the same credentials and timeout. */
  at(server: string): Client {
    return new Client({ ...this.target, server }, this.#timeoutMs);
  }

  /** A client of the same server that waits at least this long. */
  withTimeout(timeoutMs: number): Client {
    return new Client(this.target, Math.max(timeoutMs, this.#timeoutMs));
  }

  /** A client of the same server with only these credentials. */
  withCredentials(credentials: Pick<Target, 'authorization' | 'identity'>): Client {
    const anonymous = {
      ...this.target,
      authorization: '',
      identity: undefined,
      plugin: undefined,
      ifUnauthorized: undefined,
    };
    return new Client({ ...anonymous, ...credentials }, this.#timeoutMs);
  }

  /** What the next request sends. It can take as long as a user needs to sign in. */
  async credentials(): Promise<Partial<Credentials>> {
    const { authorization, identity, plugin } = this.target;
    return authorization || identity || !plugin ? this.target : plugin.credentials(this.target);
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
    const credentials = await this.credentials();
    const options = { body, signal: AbortSignal.timeout(this.#timeoutMs) };
    return (await this.#transfer(method, path, options, credentials)).body;
  }

  /** For bodies of any size in either direction: the timeout applies only while no byte moves. */
  async transfer(method: string, path: string, options: TransferOptions = {}): Promise<Transfer> {
    return this.#transfer(method, path, options, await this.credentials());
  }

  async #transfer(
    method: string,
    path: string,
    options: TransferOptions,
    credentials: Partial<Credentials>,
  ): Promise<Transfer> {
    const response = await this.#send(method, path, options, credentials).catch(this.#failed);
    if (response.statusCode === 401) this.target.plugin?.discard(credentials);
    // Errors of the pipeline reach the reader through its last stream.
    const decoded =
      response.headers['content-encoding'] === 'gzip' ? pipeline(response, createGunzip(), () => {}) : response;
    if (response.statusCode! < 300) return { headers: response.headers, body: decoded };
    const error = errorOf(response, await text(decoded).catch(this.#failed));
    if (hasStatus(error, 401) && this.target.ifUnauthorized) error.message += `. ${this.target.ifUnauthorized}`;
    throw error;
  }

  #send(
    method: string,
    path: string,
    { body, headers, signal }: TransferOptions,
    credentials: Partial<Credentials>,
  ): Promise<IncomingMessage> {
    const options = this.#options(credentials, { 'content-type': contentType(method, body), ...headers });
    return new Promise((resolve, reject) => {
      const outgoing = request(this.target.server.replace(/\/$/, '') + path, { ...options, method, signal }, resolve);
      outgoing.on('error', reject);
      outgoing.setTimeout(this.#timeoutMs, () => outgoing.destroy(new DOMException('timed out', 'AbortError')));
      if (body instanceof Readable) pipeline(body.on('error', reject), outgoing, () => {});
      else if (body === undefined) outgoing.end();
      else {
        const bytes = body instanceof Uint8Array ? body : Buffer.from(JSON.stringify(body));
        // Node.js sets no length for DELETE.
        outgoing.setHeader('content-length', bytes.length).end(bytes);
      }
    });
  }

  #options({ identity, authorization }: Partial<Credentials>, headers: TransferOptions['headers']): RequestOptions {
    return {
      agent: this.#agent,
      ...trustOptions(this.target),
      ...(identity && { cert: identity.certificate, key: identity.key }),
      headers: {
        // kubectl accepts gzip, and compression is what makes proxies buffer a watch.
        'accept-encoding': 'gzip',
        'user-agent': 'gunwale',
        ...(authorization && { authorization }),
        ...this.target.impersonation,
        ...headers,
      },
    };
  }

  readonly #failed = (error: NodeJS.ErrnoException): never => {
    if (error instanceof UsageError) throw error;
    if (error.code === 'ECONNREFUSED' && this.target.ifUnreachable)
      throw new RequestError(undefined, this.target.ifUnreachable, error);
    const reason = error.name === 'AbortError' ? `no response within ${this.#timeoutMs / 1000} s` : error.message;
    throw new RequestError(undefined, reason || String(error.code), error);
  };
}

function contentType(method: string, body: TransferOptions['body']): string {
  if (body instanceof Readable || body instanceof Uint8Array) return 'application/octet-stream';
  return method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
}

const excerpt = (content: string): string =>
  content
    .replace(/[\s\p{Cc}]+/gu, ' ')
    .trim()
    .slice(0, 300);

function errorOf({ statusCode: status, headers }: IncomingMessage, content: string): RequestError {
  const body = statusOf(content);
  const remedy = statusHasCause(body, 'SpendingLimit')
    ? body?.message
    : !body?.message && edgeRejection(headers, content);
  if (remedy) return new BlockedError(status, remedy);
  return body ? new ApiError(status, body.message, body.details) : new RequestError(status, excerpt(content));
}
