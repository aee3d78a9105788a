/** Requests to one cluster's public API. */
import { CLUSTERS_PATH } from '../../apiserver/tenants/cluster-resource.ts';
import { noteServerTime } from '../environment.ts';
import { type Query, queryString } from '../route.ts';

const TIMEOUT_MS = 30_000;
export const NAME_RULE = 'A cluster name has up to 63 lowercase letters, digits and inner hyphens.';

/** `status` is 0 if no response arrived. */
export class ApiError extends Error {
  readonly status: number;
  /** The messages of the Status's causes. */
  readonly causes: readonly string[];

  constructor(status: number, message: string, causes: readonly string[] = []) {
    super(message);
    this.causes = causes;
    this.status = status;
  }

  /** Whether the same request may succeed later. */
  get isTransient(): boolean {
    return this.status === 0 || this.status === 429 || this.status >= 500;
  }
}

export const hasStatus = (error: unknown, ...statuses: number[]): boolean =>
  error instanceof ApiError && statuses.includes(error.status);

/** What `fetch` and its streams throw means that the connection failed. */
export function asApiError(error: unknown): ApiError {
  if (error instanceof ApiError) return error;
  if (error instanceof SyntaxError) return new ApiError(502, 'The response is not valid JSON.');
  return new ApiError(0, 'The server cannot be reached.');
}

export interface Credentials {
  token(): string | Promise<string>;
  /** Called after a 401. True if {@link token} will now give another. */
  rejected?(token: string): boolean;
}

export interface RequestOptions {
  method?: string;
  query?: Query;
  body?: object;
  accept?: string;
  signal?: AbortSignal;
}

/** Segments come from links and from tenants' data. A dot segment would take the token to another cluster. */
export function pathOf(...segments: string[]): string {
  const invalid = segments.find((segment) => /^\.{0,2}$/.test(segment));
  if (invalid !== undefined) throw new ApiError(400, `${JSON.stringify(invalid)} is not a valid name.`);
  return segments.map((segment) => `/${encodeURIComponent(segment)}`).join('');
}

/** Keeps 64-bit integers exact, in browsers that pass the source text. */
export function parseJson<T>(text: string): T {
  if (!/\d{16}/.test(text)) return JSON.parse(text) as T;
  return JSON.parse(text, (_key, value: unknown, { source = '' }: { source?: string } = {}) =>
    typeof value === 'number' && !Number.isSafeInteger(value) && /^-?\d+$/.test(source) ? BigInt(source) : value,
  ) as T;
}

async function errorOf(response: Response): Promise<ApiError> {
  const text = await response.text();
  let message: unknown;
  let details: { causes?: { message?: unknown }[] } | undefined;
  try {
    ({ message, details } = JSON.parse(text) as { message?: unknown; details?: typeof details });
  } catch {
    message = response.headers.get('content-type')?.includes('html') ? undefined : text.slice(0, 500).trim();
  }
  const causes = Array.isArray(details?.causes) ? details.causes.map((cause) => String(cause?.message)) : [];
  return new ApiError(
    response.status,
    typeof message === 'string' && message ? message : `HTTP ${response.status}`,
    causes,
  );
}

export class Api {
  readonly cluster: string;
  readonly #credentials: Credentials;

  constructor(cluster: string, credentials: Credentials) {
    this.cluster = cluster;
    this.#credentials = credentials;
  }

  async json<T>(path: string, options: RequestOptions = {}): Promise<T> {
    return parseJson<T>(await (await this.send(path, options)).text());
  }

  /** A 2xx response. Throws ApiError. */
  async send(path: string, options: RequestOptions = {}): Promise<Response> {
    const token = await this.#credentials.token();
    let response = await this.#fetch(path, options, token);
    if (response.status === 401 && (await this.#mayRetry(token)))
      response = await this.#fetch(path, options, await this.#credentials.token());
    if (!response.ok) throw await errorOf(response);
    if (this.cluster === 'system' && path.startsWith(CLUSTERS_PATH)) noteServerTime(response.headers.get('date'));
    return response;
  }

  /** A 401 may be an aggregated API's, which says nothing about the token. */
  async #mayRetry(token: string): Promise<boolean> {
    const { rejected } = this.#credentials;
    return rejected !== undefined && (await this.#fetch('/api', {}, token)).status === 401 && rejected(token);
  }

  async #fetch(path: string, options: RequestOptions, token: string): Promise<Response> {
    const { method = 'GET', query = {}, body, accept = 'application/json', signal } = options;
    const url = pathOf('clusters', this.cluster) + path + queryString(query);
    const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json';
    const timeout = new AbortController();
    const timer = setTimeout(() => timeout.abort(), TIMEOUT_MS);
    try {
      return await fetch(url, {
        method,
        headers: { accept, authorization: `Bearer ${token}`, ...(body && { 'content-type': type }) },
        body: body && JSON.stringify(body),
        signal: signal ? AbortSignal.any([signal, timeout.signal]) : timeout.signal,
        credentials: 'omit',
        cache: 'no-store',
        // An aggregated API could send the token on to another cluster of this host.
        redirect: 'error',
      });
    } catch (error) {
      throw asApiError(error);
    } finally {
      clearTimeout(timer);
    }
  }
}

/** The body as text, in the pieces in which it arrives. */
export async function* textOf({ body }: Response): AsyncGenerator<string> {
  const reader = body?.pipeThrough(new TextDecoderStream()).getReader();
  try {
    for (let next = await reader?.read(); next?.done === false; next = await reader?.read()) yield next.value;
  } finally {
    void reader?.cancel().catch(() => undefined);
  }
}
