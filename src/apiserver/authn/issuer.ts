import { notAcceptable } from '../../machinery/status/status.ts';
import { traitsOf } from '../../protocol/cluster-traits.ts';
import { agentEndpoint } from '../config/agents.ts';
import { externalAddress } from '../config/fields/keys.ts';
import { hostPort } from '../config/fields/network.ts';
import type { Config } from '../config/index.ts';
import type { ClientRequest } from '../request/client-request.ts';
import { requestUrl } from '../request/url.ts';
import { verificationKeys } from './service-account-keys.ts';

const JWK_SET = 'application/jwk-set+json';
const cacheable = { 'Cache-Control': 'public, max-age=3600' };

/** Whether an Accept header takes the type; absent takes all. Types are compared as they are written, as upstream does. */
function accepts(accept: string | null, type: string): boolean {
  if (accept === null || accept.trim() === '') return true;
  return accept.split(',').some((part) => [type, '*/*'].includes(part.split(';')[0]!.trim()));
}

/** `/openid/v1/jwks`: the public keys of service account tokens. 406 unless JWK sets are accepted. */
export async function serveKeys(config: Config, request: ClientRequest): Promise<Response> {
  if (!accepts(request.headers.get('accept'), JWK_SET)) throw notAcceptable([JWK_SET]);
  const keys = (await verificationKeys(config)).map((k) => k.publicJwk);
  return new Response(JSON.stringify({ keys }), { headers: { 'Content-Type': JWK_SET, ...cacheable } });
}

/** The advertised address leads to `default`, so other clusters use the URL that the client used. */
function clusterUrl(config: Config, request: ClientRequest, prefix: string): string {
  const { tenant, advertiseAddress, securePort } = config;
  const { address, port } = config.agents?.serveEndpoint
    ? agentEndpoint(config)
    : { address: advertiseAddress, port: securePort };
  const external = externalAddress(config);
  if (traitsOf(tenant.uid).servedAtRoot) return `https://${external ?? hostPort(address, port)}`;
  return `https://${external ?? requestUrl(request.url).host}${prefix}`;
}

/** `/.well-known/openid-configuration`: the issuer's discovery document (OpenID Connect Discovery 1.0, section 3). */
export async function serveConfiguration(config: Config, request: ClientRequest, prefix: string): Promise<Response> {
  if (!accepts(request.headers.get('accept'), 'application/json')) throw notAcceptable(['application/json']);
  const algorithms = [...new Set((await verificationKeys(config)).map((k) => k.alg))].sort();
  const document = {
    issuer: config.serviceAccountIssuer,
    jwks_uri: config.serviceAccountJwksUri || `${clusterUrl(config, request, prefix)}/openid/v1/jwks`,
    response_types_supported: ['id_token'],
    subject_types_supported: ['public'],
    id_token_signing_alg_values_supported: algorithms,
  };
  return new Response(JSON.stringify(document), { headers: { 'Content-Type': 'application/json', ...cacheable } });
}
