import type { JsonObject } from '../../../machinery/api/object.ts';
import type { Outbound } from '../../outbound/index.ts';
import { boundedText } from '../../outbound/response-text.ts';
import { TokenFault } from '../token.ts';
import { registeredClaims } from './claims.ts';
import { decodedPart } from './decoded.ts';

const MAX_TOKEN_BYTES = 1 << 20;
const LAST_SUCCESS_STATUS = 226;
const TIMEOUT_MILLISECONDS = 30_000;

const fault = (why: string) => new TokenFault(`oidc: could not expand distributed claims: ${why}`);

/**
 * Fetches a claim that the token only refers to, from the endpoint that it names, and puts it among the claims (OpenID
 * Connect Core 1.0, 5.6.2). `verify` gives the claims of the endpoint's own token.
 */
export async function expandDistributed(
  claims: JsonObject,
  claim: string,
  peer: { outbound: Outbound; authority: string },
  verify: (jwt: string, issuer: string) => Promise<JsonObject>,
): Promise<void> {
  if (Object.hasOwn(claims, claim) || claims._claim_names === undefined) return;
  if (claims._claim_sources === undefined) throw fault('oidc: no claim sources');
  const { _claim_names: names, _claim_sources: sources } = registeredClaims({
    _claim_names: claims._claim_names,
    _claim_sources: claims._claim_sources,
  });
  const source = names?.get(claim);
  const endpoint = source === undefined ? undefined : sources?.get(source);
  if (!endpoint?.endpoint) return;
  if (!endpoint.endpoint.startsWith('https://')) throw fault('the endpoint is no https URL');
  const access = endpoint.access_token ?? '';
  const answer = await peer
    .outbound({
      url: endpoint.endpoint,
      method: 'GET',
      headers: access === '' ? {} : { authorization: `Bearer ${access}` },
      authority: peer.authority,
      timeoutMilliseconds: TIMEOUT_MILLISECONDS,
    })
    .catch(() => {
      throw fault(`the endpoint of ${claim} does not answer`);
    });
  if (!answer.ok || answer.status > LAST_SUCCESS_STATUS)
    throw fault(`error while getting distributed claim JWT: ${answer.status}`);
  const jwt = (await boundedText(answer, MAX_TOKEN_BYTES)) ?? '';
  const issuer = decodedPart(jwt, 1)?.iss;
  if (typeof issuer !== 'string') throw fault(`the endpoint of ${claim} answers no token`);
  const distributed = await verify(jwt, issuer);
  if (!Object.hasOwn(distributed, claim)) throw fault(`the endpoint's token has no claim ${claim}`);
  claims[claim] = distributed[claim]!;
}
