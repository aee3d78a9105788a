/** Removes the headers that identify a client, so that no later stage can pass them to a backend that trusts them. */
import type { Config } from '../config/index.ts';
import type { ClientHeaders, ClientRequest } from '../request/client-request.ts';

const STANDARD_NAMES = ['authorization', 'x-remote-user', 'x-remote-uid', 'x-remote-group'];
const STANDARD_PREFIX = 'x-remote-extra-';

/**
 * Hides the standard identity headers and those of the front proxy. The result is a view: it copies nothing, and leaves
 * the request intact for a retry under newer settings.
 */
export function identityHeaderFilter(
  proxy?: Config['authentication']['requestHeader'],
): (request: ClientRequest) => ClientRequest {
  const configured = proxy ? [...proxy.usernameHeaders, ...proxy.uidHeaders, ...proxy.groupHeaders] : [];
  const names = new Set([...STANDARD_NAMES, ...configured].map((name) => name.toLowerCase()));
  const prefixes = [STANDARD_PREFIX, ...(proxy?.extraHeaderPrefixes ?? [])].map((prefix) => prefix.toLowerCase());
  const isHidden = (name: string): boolean => names.has(name) || prefixes.some((prefix) => name.startsWith(prefix));
  return (request) => new RequestView(request, new FilteredHeaders(request.headers, isHidden));
}

class FilteredHeaders implements ClientHeaders {
  readonly #headers: ClientHeaders;
  readonly #isHidden: (lowerCaseName: string) => boolean;

  constructor(headers: ClientHeaders, isHidden: (lowerCaseName: string) => boolean) {
    this.#headers = headers;
    this.#isHidden = isHidden;
  }

  get(name: string): string | null {
    return this.#isHidden(name.toLowerCase()) ? null : this.#headers.get(name);
  }

  keys(): ReturnType<ClientHeaders['keys']> {
    return [...this.#headers.keys()].filter((name) => !this.#isHidden(name)).values();
  }

  [Symbol.iterator](): Iterator<[string, string]> {
    return [...this.#headers].filter(([name]) => !this.#isHidden(name)).values();
  }
}

/** The `Record` makes the compiler demand the optional members too. */
class RequestView implements ClientRequest, Record<keyof ClientRequest, unknown> {
  readonly method: string;
  readonly url: string;
  readonly headers: ClientHeaders;
  readonly isWrapped: ClientRequest['isWrapped'];
  readonly directBody: ClientRequest['directBody'];
  readonly writeGate: ClientRequest['writeGate'];
  readonly #request: ClientRequest;

  constructor(request: ClientRequest, headers: ClientHeaders) {
    this.method = request.method;
    this.url = request.url;
    this.headers = headers;
    this.isWrapped = request.isWrapped;
    this.directBody = request.directBody;
    this.writeGate = request.writeGate;
    this.#request = request;
  }

  get signal(): AbortSignal {
    return this.#request.signal;
  }

  get cf(): ClientRequest['cf'] {
    return this.#request.cf;
  }

  get body(): ClientRequest['body'] {
    return this.#request.body;
  }

  keepBody(body: Uint8Array): void {
    this.#request.keepBody?.(body);
  }

  arrayBuffer(): Promise<ArrayBuffer> {
    return this.#request.arrayBuffer();
  }
}
