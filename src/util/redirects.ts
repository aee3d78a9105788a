export const REDIRECTS: readonly number[] = [301, 302, 303, 307, 308];
const MAX_REDIRECTS = 10;

/** Follows redirects to HTTPS addresses, for a request without credentials. Any other redirect is the result. */
export async function followRedirects(start: string, get: (url: string) => Promise<Response>): Promise<Response> {
  for (let url = start, hops = 0; ; hops++) {
    const response = await get(url);
    const location = REDIRECTS.includes(response.status) && response.headers.get('location');
    const next = location ? URL.parse(location, url) : null;
    if (next?.protocol !== 'https:' || hops === MAX_REDIRECTS) return response;
    await response.body?.cancel();
    url = next.href;
  }
}
