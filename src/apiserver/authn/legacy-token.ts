/** The tokens in Secrets of type `kubernetes.io/service-account-token`. They have no audience and never expire. */

import { mapOf, objects, text } from '../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../machinery/api/object.ts';
import { logLimited } from '../../protocol/platform-errors.ts';
import type { StoredRecord } from '../../protocol/storage/keyspace.ts';
import { ExpiringCache } from '../../util/cache.ts';
import type { Config } from '../config/index.ts';
import { perConfig } from './per-config.ts';
import { signToken } from './service-account-keys.ts';
import { keys, parseRecord } from './stored.ts';
import { TokenFault } from './token.ts';
import { checkObjects } from './token-objects.ts';
import { equalText } from './token-table.ts';
import type { TokenDeps } from './types.ts';

export const LEGACY_ISSUER = 'kubernetes/serviceaccount';
export const LAST_USED_LABEL = 'kubernetes.io/legacy-token-last-used';
export const INVALID_SINCE_LABEL = 'kubernetes.io/legacy-token-invalid-since';
const CLAIM = 'kubernetes.io/serviceaccount';
const ANNOTATION = 'authentication.k8s.io/legacy-token';
const ADVICE = 'Use tokens from the TokenRequest API or manually created secret-based tokens';
const DAY_MS = 86_400_000;

export interface LegacyClaims {
  namespace: string;
  serviceAccountName: string;
  serviceAccountUid: string;
  secretName: string;
}

const subjectOf = ({ namespace, serviceAccountName }: LegacyClaims): string =>
  `system:serviceaccount:${namespace}:${serviceAccountName}`;

export function signLegacyToken(config: Config, claims: LegacyClaims): Promise<string> {
  return signToken(config, {
    iss: LEGACY_ISSUER,
    [`${CLAIM}/namespace`]: claims.namespace,
    [`${CLAIM}/secret.name`]: claims.secretName,
    [`${CLAIM}/service-account.name`]: claims.serviceAccountName,
    [`${CLAIM}/service-account.uid`]: claims.serviceAccountUid,
    sub: subjectOf(claims),
  });
}

function readClaims(payload: JsonObject): LegacyClaims {
  const required = (claim: string, name: string): string => {
    if (text(payload[claim]) === '') throw new TokenFault(`${name} claim is missing`);
    return text(payload[claim]);
  };
  const subject = required('sub', 'sub');
  const claims = {
    namespace: required(`${CLAIM}/namespace`, 'namespace'),
    secretName: required(`${CLAIM}/secret.name`, 'secretName'),
    serviceAccountName: required(`${CLAIM}/service-account.name`, 'serviceAccountName'),
    serviceAccountUid: required(`${CLAIM}/service-account.uid`, 'serviceAccountUID'),
  };
  if (subject !== subjectOf(claims)) throw new TokenFault('sub claim is invalid');
  return claims;
}

/** Why the Secret and the service account do not back the token, whatever their labels. */
function objectFault(
  token: string,
  claims: LegacyClaims,
  [secret, account]: (KubeObject | undefined)[],
): string | undefined {
  const { namespace, serviceAccountName: name, serviceAccountUid: uid } = claims;
  if (secret === undefined || secret.metadata.deletionTimestamp) return 'Token has been invalidated';
  if (!equalText(text(mapOf(secret.data).token), btoa(token))) return "Token does not match server's copy";
  if (account === undefined) return `serviceaccounts ${JSON.stringify(name)} not found`;
  if (account.metadata.deletionTimestamp) return `ServiceAccount ${namespace}/${name} has been deleted`;
  if (account.metadata.uid !== uid) return `ServiceAccount UID (${account.metadata.uid}) does not match claim (${uid})`;
  return undefined;
}

function labelFault(
  { namespace, secretName, serviceAccountName }: LegacyClaims,
  secret: KubeObject,
): string | undefined {
  if (!secret.metadata.labels?.[INVALID_SINCE_LABEL]) return undefined;
  return `the token in secret ${namespace}/${secretName} for service account ${namespace}/${serviceAccountName} has been marked invalid. ${ADVICE}, or remove the '${INVALID_SINCE_LABEL}' label from the secret to temporarily allow use of this token`;
}

/** Revisions of Secrets that were patched, so that concurrent requests, a stale cache or a rejection cause no more writes. */
const patched = perConfig(() => new ExpiringCache<true>(1_000, 60_000, 256));

/** Labels the Secret with today's date. A failure does not fail the request. */
async function recordUse(record: StoredRecord, { config, now, loopbackFetch }: TokenDeps): Promise<void> {
  const { namespace, name, uid, labels } = parseRecord(record)!.metadata;
  const time = now().getTime();
  // Another isolate's clock may be past midnight already.
  const [today, tomorrow] = [time, time + DAY_MS].map((ms) => new Date(ms).toISOString().slice(0, 10));
  if (loopbackFetch === undefined || [today, tomorrow].includes(labels?.[LAST_USED_LABEL])) return;
  const attempts = patched(config);
  const attempt = `${record.key} ${record.modRevision}`;
  if (attempts.get(attempt, time)) return;
  attempts.set(attempt, true, time);
  try {
    const response = await loopbackFetch(
      new Request(`https://gunwale/api/v1/namespaces/${namespace}/secrets/${name}?fieldManager=kube-apiserver`, {
        method: 'PATCH',
        headers: { 'content-type': 'application/merge-patch+json' },
        body: JSON.stringify({ metadata: { uid, labels: { [LAST_USED_LABEL]: today } } }),
      }),
    );
    await response.body?.cancel();
    if (!response.ok) throw new Error(`status ${response.status}`);
  } catch (error) {
    logLimited(
      'legacy token',
      `Secret ${namespace}/${name} was not labelled with its last use: ${(error as Error).message}`,
    );
  }
}

async function lookUp(token: string, claims: LegacyClaims, deps: TokenDeps): Promise<void> {
  const { namespace, secretName, serviceAccountName, serviceAccountUid } = claims;
  const [secret, account] = await checkObjects(deps, {
    keys: [keys.secret(namespace, secretName), keys.serviceAccount(namespace, serviceAccountName)],
    uids: [undefined, serviceAccountUid],
    faultOf: (found) => objectFault(token, claims, found) ?? labelFault(claims, found[0]!),
    // The token does not name its Secret's uid, so a restored Secret makes it valid again.
    isFinal: ([, found]) => found?.metadata.uid !== serviceAccountUid,
    async onFault(records) {
      if (objectFault(token, claims, records.map(parseRecord)) !== undefined) return;
      deps.annotate?.(`${ANNOTATION}-invalidated`, `${secretName}/${namespace}`);
      await recordUse(records[0]!, deps);
    },
  });
  const isGenerated = objects(parseRecord(account)!.secrets).some(({ name }) => name === secretName);
  if (isGenerated) deps.warn?.(`${ADVICE} instead of auto-generated secret-based tokens.`);
  deps.annotate?.(`${ANNOTATION}-${isGenerated ? 'autogenerated' : 'manual'}-secret`, secretName);
  // A passive request must not wait for a quorum.
  if (deps.passive) deps.keep?.(recordUse(secret!, deps));
  else await recordUse(secret!, deps);
}

/** The service account of a token whose signature is verified. Throws TokenFault. */
export async function checkLegacyToken(
  token: string,
  payload: JsonObject,
  deps: TokenDeps,
): Promise<{ namespace: string; serviceAccount: { name: string; uid: string } }> {
  const claims = readClaims(payload);
  if (deps.config.serviceAccountLookup) await lookUp(token, claims, deps);
  const { namespace, serviceAccountName: name, serviceAccountUid: uid } = claims;
  return { namespace, serviceAccount: { name, uid } };
}
