/**
 * Serves the console and the standalone client. Cloudflare could do so before the Worker runs, but then on the hosts of
 * applications too. The entry point imports this at start-up, so it must not import the API server.
 */
import { ASSET_PATHS } from '../apiserver/tenants/sign-in.ts';
import { labelBelow } from '../machinery/meta/ingress.ts';
import type { Bindings } from '../protocol/bindings.ts';

/** Undefined if the request is not for an asset. Without the binding, such requests do not reach the Worker. */
export function serveAsset(request: Request, env: Bindings): Promise<Response> | undefined {
  const { url } = request;
  // Saves parsing the URL of every API request.
  if (env.ASSETS === undefined || !ASSET_PATHS.some((path) => url.includes(path))) return undefined;
  const parsed = URL.parse(url);
  if (parsed === null || !ASSET_PATHS.includes(parsed.pathname)) return undefined;
  const isApplication = labelBelow(parsed.host, env.GUNWALE_INGRESS_DOMAIN?.trim()) !== undefined;
  return isApplication ? undefined : env.ASSETS.fetch(request);
}
