import { MAX_HEADER_BYTES, MAX_URL_BYTES } from '../../protocol/edge.ts';

const REJECTIONS: ReadonlySet<number> = new Set([400, 413, 414, 431]);

function excessOf(url: string, headers: HeadersInit | undefined): string | undefined {
  if (url.length > MAX_URL_BYTES) return `the URL has ${url.length} bytes and Cloudflare allows ${MAX_URL_BYTES}`;
  let bytes = 0;
  for (const [name, value] of new Headers(headers)) bytes += `${name}: ${value}\r\n`.length;
  if (bytes <= MAX_HEADER_BYTES) return undefined;
  return `the headers, which carry any CA bundle, have ${bytes} bytes and Cloudflare allows ${MAX_HEADER_BYTES}`;
}

/**
 * The platform's `fetch`, naming the limit when an oversized request fails: the edge's rejection would pass for the peer's
 * response. The request is still tried, because local runtimes allow more.
 */
export async function edgeFetch(url: string, init: RequestInit | undefined): Promise<Response> {
  const response = await fetch(url, init).catch((cause: unknown) => {
    const excess = excessOf(url, init?.headers);
    throw excess === undefined ? cause : new Error(excess, { cause });
  });
  const excess = REJECTIONS.has(response.status) ? excessOf(url, init?.headers) : undefined;
  if (excess === undefined) return response;
  await response.body?.cancel();
  throw new Error(excess);
}
