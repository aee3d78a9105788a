import { RE2JS } from 're2js';
import { traitsOfName } from '../../protocol/cluster-traits.ts';
import type { Stage } from './stage.ts';
import { writtenPath } from './url.ts';

const CORS_HEADERS = Object.entries({
  'Access-Control-Allow-Methods': 'POST, GET, OPTIONS, PUT, DELETE, PATCH',
  'Access-Control-Allow-Headers':
    'Content-Type, Content-Length, Accept-Encoding, X-CSRF-Token, Authorization, X-Requested-With, If-Modified-Since',
  'Access-Control-Expose-Headers': 'Date',
  'Access-Control-Allow-Credentials': 'true',
});
/** More than a scheme, a DNS name and a port. Bounds the matching done before authentication. */
const MAX_ORIGIN_LENGTH = 300;

interface Deps {
  config: { tenant: { name: string }; corsAllowedOrigins: string[]; hstsDirectives: string[] };
}

/** A browser applies HSTS to the whole host, which the clusters addressed by path share with `default`. */
export const ownsHost = (cluster: string, url: string): boolean =>
  traitsOfName(cluster).servedAtRoot || !writtenPath(url).startsWith('/clusters/');

export function allowOrigin(headers: Headers, origin: string): void {
  headers.set('Access-Control-Allow-Origin', origin);
  for (const [name, value] of CORS_HEADERS) headers.set(name, value);
}

/** CORS and HSTS. A preflight request carries no credentials, so it ends here. */
export const browserHeaders: Stage<Deps> = ({ config }) => {
  const patterns = config.corsAllowedOrigins.map((pattern) => RE2JS.compile(pattern));
  const hsts = config.hstsDirectives.join('; ');
  if (patterns.length === 0 && hsts === '') return (_, next) => next();
  return async (c, next) => {
    const origin = c.req.raw.headers.get('origin');
    const allowed =
      origin && origin.length <= MAX_ORIGIN_LENGTH && patterns.some((pattern) => pattern.matcher(origin).find());
    if (allowed && c.req.raw.method === 'OPTIONS') c.res = new Response(null, { status: 204 });
    else await next();
    const { headers } = c.res;
    if (hsts !== '' && ownsHost(config.tenant.name, c.req.raw.url)) headers.set('Strict-Transport-Security', hsts);
    if (allowed) allowOrigin(headers, origin);
  };
};
