/** What a cluster's isolate gets in place of the root key and the deployment's configuration. */
import { base64url } from 'jose';
import { digest, isSameSecret } from '../../apiserver/authn/static-token.ts';
import { BEARER_PROTOCOL } from '../../apiserver/authn/websocket-protocol.ts';
import { OPERATOR_PREFIX, operatorTokens, tenantSecrets } from '../../apiserver/tenants/root-key.ts';
import type { SettingsSource } from '../../apiserver/tenants/settings-source.ts';
import type { Grant } from './protocol.ts';

export async function grantOf(uid: string, rootKey: string | undefined, source: SettingsSource): Promise<Grant> {
  const secrets = rootKey === undefined ? undefined : await tenantSecrets(rootKey, uid);
  const settings = source.textFor(uid);
  return { digest: await digest(JSON.stringify([secrets?.operatorTokens, settings])), secrets, settings };
}

const ENCODED_PREFIX = BEARER_PROTOCOL + base64url.encode(OPERATOR_PREFIX).slice(0, 20);

/** The headers that carry a bearer token, with the start of an operator token and the whole form of a token. */
const CARRIERS: [header: string, prefix: string, form: (token: string) => string][] = [
  ['authorization', OPERATOR_PREFIX, (token) => token],
  ['sec-websocket-protocol', ENCODED_PREFIX, (token) => BEARER_PROTOCOL + base64url.encode(token)],
];

/**
 * The operator token controls every cluster, so an isolate sees a substitute that holds for its own only. A TokenReview
 * there does not recognize the real one.
 */
export async function replaceOperatorToken(headers: Headers, rootKey: string, { secrets }: Grant): Promise<void> {
  for (const [header, prefix, form] of CARRIERS) {
    const value = headers.get(header);
    const given = value?.split(/[\s,]/).find((word) => word.startsWith(prefix));
    if (given === undefined) continue;
    for (const token of await operatorTokens(rootKey))
      if (await isSameSecret(given, form(token)))
        headers.set(header, value!.replaceAll(given, form(secrets!.operatorTokens[0]!)));
  }
}
