import type { ClientRequest } from './client-request.ts';

/** A request that can be served twice, unless its body was read as a stream and not kept. */
export class ReplayableRequest implements ClientRequest {
  readonly method: string;
  readonly url: string;
  readonly headers: ClientRequest['headers'];
  readonly signal: AbortSignal;
  canReplay = true;
  readonly #request: ClientRequest;
  #bytes: Promise<ArrayBuffer> | undefined;
  #kept: Uint8Array | undefined;

  constructor(request: ClientRequest) {
    this.method = request.method;
    this.url = request.url;
    this.headers = request.headers;
    this.signal = request.signal;
    this.#request = request;
  }

  get cf(): ClientRequest['cf'] {
    return this.#request.cf;
  }

  get body(): ClientRequest['body'] {
    if (this.#kept !== undefined) return new Response(this.#kept).body;
    const { body } = this.#request;
    if (body !== null) this.canReplay = false;
    return body;
  }

  keepBody(body: Uint8Array): void {
    this.#kept = body;
    this.canReplay = true;
  }

  arrayBuffer(): Promise<ArrayBuffer> {
    this.#bytes ??= this.#request.arrayBuffer();
    return this.#bytes;
  }
}
