/**
 * The request and response of a call within the process. They pass the same stages as any other, but are plain objects:
 * the runtime's own classes, with their streams, cost more than most handlers do.
 */
import type { ClientHeaders, ClientRequest } from './client-request.ts';

const NO_BODY = new Uint8Array();
const decoder = new TextDecoder();

/** As much of `Headers` as the stages use. */
export class PlainHeaders implements ClientHeaders {
  readonly #values = new Map<string, string>();

  constructor(values: Readonly<Record<string, string>>) {
    for (const name in values) this.set(name, values[name]!);
  }

  get(name: string): string | null {
    return this.#values.get(name.toLowerCase()) ?? null;
  }

  has(name: string): boolean {
    return this.#values.has(name.toLowerCase());
  }

  set(name: string, value: string): void {
    this.#values.set(name.toLowerCase(), value);
  }

  append(name: string, value: string): void {
    this.set(name, this.has(name) ? `${this.get(name)}, ${value}` : value);
  }

  keys(): ReturnType<ClientHeaders['keys']> {
    return this.#values.keys();
  }

  [Symbol.iterator](): Iterator<[string, string]> {
    return this.#values.entries();
  }
}

/** It can be served any number of times, and is never aborted. */
export class DirectRequest implements ClientRequest {
  readonly method: string;
  readonly url: string;
  readonly headers: PlainHeaders;
  readonly directBody: Uint8Array;
  readonly signal: AbortSignal = new AbortController().signal;
  readonly cf = undefined;

  constructor(method: string, url: string, headers: Readonly<Record<string, string>>, body: Uint8Array = NO_BODY) {
    [this.method, this.url, this.headers, this.directBody] = [method, url, new PlainHeaders(headers), body];
  }

  /** For a request that is passed on, as to an aggregated API. */
  get body(): ClientRequest['body'] {
    return this.directBody.length === 0 ? null : new Response(this.directBody).body;
  }

  async arrayBuffer(): Promise<ArrayBuffer> {
    return this.directBody.slice().buffer;
  }

  async text(): Promise<string> {
    return decoder.decode(this.directBody);
  }
}

/** What a handler gives for a {@link DirectRequest}, if it has the whole body. Errors and streams are ordinary responses. */
export class DirectResponse {
  readonly status: number;
  readonly headers: PlainHeaders;
  readonly whole: Uint8Array;

  constructor(whole: Uint8Array, status: number, contentType: string) {
    [this.whole, this.status, this.headers] = [whole, status, new PlainHeaders({ 'content-type': contentType })];
  }

  get ok(): boolean {
    return this.status < 300;
  }

  get body(): Response['body'] {
    return new Response(this.whole).body;
  }

  async text(): Promise<string> {
    return decoder.decode(this.whole);
  }
}

/** A call of the server itself. */
export type ServerRequest = Request | DirectRequest;
