/** The CORS filter. It replaces whatever a pod says about other origins. */
import type { PodRequest } from '../target.ts';
import type { Cors } from './types.ts';

const ALLOW = ['origin', 'credentials', 'methods', 'headers'].map((one) => `access-control-allow-${one}`);
const ALL = [...ALLOW, 'access-control-expose-headers', 'access-control-max-age'];

/** What the filter adds to one response. */
export interface CorsResponse {
  /** The edge responds by itself. */
  isPreflight: boolean;
  /** Empty if the origin is not allowed. */
  headers: [name: string, value: string][];
}

function partsOf(origin: string): [scheme: string, host: string, port: string] | [] {
  const [, scheme, host, port] = /^(https?):\/\/([^:/]+)(?::(\d+))?$/.exec(origin.toLowerCase()) ?? [];
  return scheme ? [scheme, host!, port ?? (scheme === 'https' ? '443' : '80')] : [];
}

function allows(pattern: string, [scheme, host = '', port]: ReturnType<typeof partsOf>): boolean {
  const [wantedScheme, wanted, wantedPort] = partsOf(pattern);
  if (wanted === undefined) return pattern === '*';
  const isHost = wanted.startsWith('*') ? host.endsWith(wanted.slice(1)) : host === wanted;
  return isHost && scheme === wantedScheme && port === wantedPort;
}

/** `aliasOf`: the origin that a generated one stands for, since the page of an allowed host is served under its name. */
export function corsResponseOf(
  cors: Cors,
  method: string,
  { headers: sent }: PodRequest,
  aliasOf: (origin: string) => string | undefined,
): CorsResponse {
  const { origin, 'access-control-request-method': wantedMethod } = sent;
  const isPreflight = method === 'OPTIONS' && origin !== undefined && wantedMethod !== undefined;
  const origins = origin === undefined ? [] : [origin, aliasOf(origin) ?? origin].map(partsOf);
  if (!origins.some((one) => cors.allowOrigins.some((pattern) => allows(pattern, one))))
    return { isPreflight, headers: [] };
  // With credentials, a browser takes `*` for a name.
  const listed = (names: string[], wanted = ''): string => (names.includes('*') ? wanted : names.join(', '));
  const exposed = cors.exposeHeaders.filter((name) => name !== '*' || !cors.allowCredentials);
  const headers = {
    'access-control-allow-origin': origin!,
    'access-control-allow-credentials': cors.allowCredentials ? 'true' : '',
    'access-control-expose-headers': exposed.join(', '),
    ...(isPreflight && {
      'access-control-allow-methods': listed(cors.allowMethods, wantedMethod),
      'access-control-allow-headers': listed(cors.allowHeaders, sent['access-control-request-headers']),
      'access-control-max-age': String(cors.maxAge),
    }),
  };
  return { isPreflight, headers: Object.entries(headers).filter(([, value]) => value !== '') };
}

export function applyCors(headers: Headers, cors: Cors, { isPreflight, headers: added }: CorsResponse): void {
  for (const name of ALL) headers.delete(name);
  const exposesAll = added.length > 0 && !isPreflight && cors.allowCredentials && cors.exposeHeaders.includes('*');
  const names = [...new Set(headers.keys())];
  for (const [name, value] of added) headers.set(name, value);
  if (exposesAll) headers.set('access-control-expose-headers', names.join(', '));
  headers.append(
    'vary',
    isPreflight ? 'Origin, Access-Control-Request-Method, Access-Control-Request-Headers' : 'Origin',
  );
}
