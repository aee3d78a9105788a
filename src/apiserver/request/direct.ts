/**
 * The request and response of a call within the process. They pass the same stages as any other, but are plain objects:
 * the runtime's own classes, with their streams, cost more than most handlers do.
 */
import type { ClientHeaders, ClientRequest, WriteGate } from './client-request.ts';
import { DirectBody } from './direct-body.ts';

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
  readonly directBody: DirectBody;
  readonly writeGate: WriteGate | undefined;
  readonly signal: AbortSignal = new AbortController().signal;
  readonly cf = undefined;

  constructor(
    method: string,
    url: string,
    headers: Readonly<Record<string, string>>,
    body: DirectBody = DirectBody.EMPTY,
    writeGate?: WriteGate,
  ) {
    this.writeGate = writeGate;
    [this.method, this.url, this.headers, this.directBody] = [method, url, new PlainHeaders(headers), body];
  }

  /** For a request that is passed on, as to an aggregated API. */
  get body(): ClientRequest['body'] {
    const { bytes } = this.directBody;
    return bytes.length === 0 ? null : new Response(bytes).body;
  }

  async arrayBuffer(): Promise<ArrayBuffer> {
    return this.directBody.bytes.slice().buffer;
  }

  async text(): Promise<string> {
    return decoder.decode(this.directBody.bytes);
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
