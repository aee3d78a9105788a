/** Every path of a cluster's API that is not a resource's. `routes/non-resource.ts` has a handler for each. */

const EXACT = [
  '/',
  '/index.html',
  '/apis',
  '/apis/',
  '/flagz',
  '/statusz',
  '/metrics',
  '/metrics/slis',
  '/openapi/v2',
  '/openapi/v3',
  '/gunwale/overview',
  '/gunwale/nodes',
  '/gunwale/ingress',
  '/gunwale/ingress/names',
  '/gunwale/ingress/links',
  '/gunwale/ingress/probes',
  '/gunwale/ingress/routes',
  '/gunwale/webhooks',
  '/gunwale/webhooks/probes',
  '/gunwale/console/links',
  '/gunwale/console/session',
  '/gunwale/console/namespaces',
  '/gunwale/v1/agent/join',
  '/gunwale/v1/agent/credential',
  '/gunwale/v1/agent/settings',
  '/gunwale/v1/agent/tunnel',
  '/gunwale/v1/agent/stream',
  '/gunwale/v1/host',
  '/gunwale/v1/host/sync',
  '/gunwale/v1/host/changes',
  '/gunwale/v1/host/token',
] as const;

/** Trailing slashes are accepted only where kube-apiserver accepts them. */
const PATTERNS = [
  ['/api', /^\/api\/*$/],
  ['/api/v1', /^\/api\/v1\/*$/],
  ['/apis/{group}', /^\/apis\/(?<group>[^/]+)\/*$/],
  ['/apis/{groupVersion}', /^\/apis\/(?<groupVersion>[^/]+\/[^/]+)\/*$/],
  ['/openapi/v3/{document}', /^\/openapi\/v3\/(?<document>.*)$/s],
  ['/version', /^\/version\/*$/],
  ['/{health}', /^\/(?<health>healthz|livez|readyz)$/],
  ['/{health}/{check}', /^\/(?<health>healthz|livez|readyz)\/(?<check>.*)$/s],
  ['/openid/v1/jwks', /^\/openid\/v1\/jwks\/*$/],
  ['/.well-known/openid-configuration', /^\/\.well-known\/openid-configuration\/*$/],
  ['/debug/api_priority_and_fairness/{dump}', /^\/debug\/api_priority_and_fairness\/(?<dump>\w+)$/],
  ['/gunwale/shards/{shard}/replicas', /^\/gunwale\/shards\/(?<shard>[a-z0-9-]+)\/replicas$/],
] as const;

export type NonResourceRoute = (typeof EXACT)[number] | (typeof PATTERNS)[number][0];

interface Match {
  route: NonResourceRoute;
  params: Readonly<Record<string, string>>;
}

/** Matches a whole unescaped path. */
export function matchNonResource(path: string): Match | undefined {
  const exact = EXACT.find((route) => route === path);
  if (exact !== undefined) return { route: exact, params: {} };
  for (const [route, pattern] of PATTERNS) {
    const match = pattern.exec(path);
    if (match !== null) return { route, params: match.groups ?? {} };
  }
  return undefined;
}
