import { compactVerify, decodeJwt, decodeProtectedHeader } from 'jose';
import * as v from 'valibot';
import { isEnabled } from '../../machinery/api/features.ts';
import type { UserInfo } from '../../machinery/api/identity.ts';
import { isObject, type JsonObject, type KubeObject } from '../../machinery/api/object.ts';
import { ExpiringCache } from '../../util/cache.ts';
import { parseJsonBytes } from '../../util/json-bytes.ts';
import { issuersOf } from '../config/service-accounts.ts';
import { credentialKey, parseCredential, remainingMs, type StoredCredential } from '../policy/issued-credentials.ts';
import { apiAudiences } from './audiences.ts';
import { checkLegacyToken, LEGACY_ISSUER } from './legacy-token.ts';
import { perConfig } from './per-config.ts';
import { type VerificationKey, verificationKeys } from './service-account-keys.ts';
import { digest } from './static-token.ts';
import { CREDENTIAL_CLAIM, keys } from './stored.ts';
import { TokenFault, type TokenIdentity } from './token.ts';
import { checkObjects } from './token-objects.ts';
import type { TokenDeps } from './types.ts';

/** Clocks may differ by this much, and a deleted object's tokens live on for it. */
const LEEWAY_SECONDS = 60;

/** A named object in the private claims. */
interface Ref {
  name: string;
  uid: string;
}

interface Claims {
  subject: string;
  audiences: string[];
  expires?: number | undefined;
  notBefore?: number | undefined;
  issuedAt?: number | undefined;
  warnAfter?: number | undefined;
  id: string;
  namespace: string;
  serviceAccount: Ref;
  pod?: Ref | undefined;
  secret?: Ref | undefined;
  node?: Ref | undefined;
  isWebhookBound: boolean;
  /** The ids of the issued credentials that it ends with. */
  credentials: string[];
}

const string = v.nullish(v.string());
const number = v.nullish(v.pipe(v.number(), v.finite()));
const struct = (entries: v.ObjectEntries): v.GenericSchema =>
  v.nullish(v.pipe(v.custom<object>(isObject), v.object(entries)));
const reference = struct({ name: string, uid: string });

/** Another program may hold a signing key. A malformed limit in its token must not read as no limit. */
const payloadSchema = v.object({
  sub: string,
  jti: string,
  [CREDENTIAL_CLAIM]: string,
  aud: v.optional(v.union([v.string(), v.array(v.string())])),
  exp: number,
  nbf: number,
  iat: number,
  'kubernetes.io': struct({
    namespace: string,
    serviceaccount: reference,
    pod: reference,
    secret: reference,
    node: reference,
    warnafter: number,
  }),
});

const text = (value: unknown): string => (typeof value === 'string' ? value : '');
const seconds = (value: unknown): number | undefined => (typeof value === 'number' ? value : undefined);

function ref(value: unknown): Ref | undefined {
  return isObject(value) ? { name: text(value.name), uid: text(value.uid) } : undefined;
}

function readClaims(payload: JsonObject): Claims {
  const kubernetes = isObject(payload['kubernetes.io']) ? payload['kubernetes.io'] : {};
  const audience = payload.aud;
  return {
    subject: text(payload.sub),
    audiences: Array.isArray(audience) ? audience.map(text) : audience === undefined ? [] : [text(audience)],
    expires: seconds(payload.exp),
    notBefore: seconds(payload.nbf),
    issuedAt: seconds(payload.iat),
    warnAfter: seconds(kubernetes.warnafter),
    id: text(payload.jti),
    credentials: [text(payload[CREDENTIAL_CLAIM])].filter((id) => id !== ''),
    isWebhookBound:
      (kubernetes.validatingwebhookconfiguration ?? kubernetes.mutatingwebhookconfiguration ?? null) !== null,
    namespace: text(kubernetes.namespace),
    serviceAccount: ref(kubernetes.serviceaccount) ?? { name: '', uid: '' },
    pod: ref(kubernetes.pod),
    secret: ref(kubernetes.secret),
    node: ref(kubernetes.node),
  };
}

/** The issuer that a token claims and the key that it names, unverified; undefined for what is no JWT. */
function unverified(token: string): { issuer: string; kid?: string } | undefined {
  if (!/^[\w.-]+$/.test(token)) return undefined;
  try {
    const { kid } = decodeProtectedHeader(token);
    return { issuer: text(decodeJwt(token).iss), ...(kid === undefined ? {} : { kid }) };
  } catch {
    return undefined;
  }
}

async function verifiedPayload(token: string, candidates: readonly VerificationKey[]): Promise<JsonObject> {
  for (const key of candidates) {
    try {
      const { payload } = await compactVerify(token, key.publicKey, { algorithms: [key.alg] });
      return parseJsonBytes<JsonObject>(payload);
    } catch {
      // Another key may have signed it.
    }
  }
  throw new TokenFault(
    candidates.length === 0 ? 'invalid signature, no keys found' : 'go-jose/go-jose: error in cryptographic primitive',
  );
}

/** By the token's digest. A configuration's keys never change; times, audiences and objects are checked on every use. */
const signed = perConfig(() => new ExpiringCache<JsonObject>(2_000, 3_600_000));

/** Undefined for a token of another issuer. Throws TokenFault for a bad signature. */
async function signedPayload(token: string, { config, now }: TokenDeps): Promise<JsonObject | undefined> {
  const cache = signed(config);
  const id = await digest(token);
  const cached = cache.get(id, now().getTime());
  if (cached !== undefined) return cached;
  const claimed = unverified(token);
  if (claimed === undefined || ![LEGACY_ISSUER, ...issuersOf(config)].includes(claimed.issuer)) return undefined;
  const all = await verificationKeys(config);
  const payload = await verifiedPayload(token, claimed.kid ? all.filter(({ kid }) => kid === claimed.kid) : all);
  const [issue] = v.safeParse(payloadSchema, payload).issues ?? [];
  if (issue !== undefined) throw new TokenFault(`the claim ${v.getDotPath(issue)} has the wrong type`);
  cache.set(id, payload, now().getTime());
  return payload;
}

function checkTimes(claims: Claims, now: number): void {
  if (claims.notBefore !== undefined && now + LEEWAY_SECONDS < claims.notBefore) {
    throw new TokenFault('service account token is not valid yet');
  }
  if (claims.expires !== undefined && now - LEEWAY_SECONDS > claims.expires) {
    throw new TokenFault('service account token has expired');
  }
  if (claims.issuedAt !== undefined && now + LEEWAY_SECONDS < claims.issuedAt) {
    throw new TokenFault('service account token is issued in the future');
  }
}

function isDeleted(object: KubeObject, now: number): boolean {
  const at = object.metadata.deletionTimestamp;
  return at !== undefined && Date.parse(at) / 1000 < now - LEEWAY_SECONDS;
}

/** The objects that a token lives and dies with. Beside a pod, the node is only information. */
function boundTo({ namespace, pod, secret, node }: Claims): { kind: string; ref: Ref; key: string }[] {
  return [
    secret && { kind: 'secret', ref: secret, key: keys.secret(namespace, secret.name) },
    pod
      ? { kind: 'pod', ref: pod, key: keys.pod(namespace, pod.name) }
      : node && { kind: 'node', ref: node, key: keys.node(node.name) },
  ].filter((bound) => bound !== undefined);
}

/** Why the token's account and bound objects do not back it; undefined if they do. */
function faultOf(claims: Claims, [account, ...objects]: (KubeObject | undefined)[], now: number): string | undefined {
  const { namespace, serviceAccount } = claims;
  if (account === undefined) return `serviceaccounts ${JSON.stringify(serviceAccount.name)} not found`;
  if (account.metadata.uid !== serviceAccount.uid)
    return `service account UID (${account.metadata.uid}) does not match claim (${serviceAccount.uid})`;
  if (isDeleted(account, now)) return `service account ${namespace}/${serviceAccount.name} has been deleted`;
  for (const [i, bound] of boundTo(claims).entries()) {
    const object = objects[i];
    if (object === undefined || isDeleted(object, now)) return 'service account token has been invalidated';
    if (object.metadata.uid !== bound.ref.uid)
      return `${bound.kind} UID (${object.metadata.uid}) does not match service account ${bound.kind} ref claim (${bound.ref.uid})`;
  }
  const credentials = objects.slice(boundTo(claims).length) as unknown as (StoredCredential | undefined)[];
  const hasEnded = credentials.some((one) => one === undefined || remainingMs(one, new Date(now * 1000)) <= 0);
  return hasEnded ? 'the credential of the node that obtained this token has ended' : undefined;
}

async function checkBoundToken(claims: Claims, deps: TokenDeps): Promise<Claims> {
  const now = Math.floor(deps.now().getTime() / 1000);
  checkTimes(claims, now);
  if (claims.isWebhookBound && isEnabled(deps.config, 'WebhookBoundTokenClaims'))
    throw new TokenFault('feature gate "APIServerWebhookAuthenticationToken" is disabled, but token is webhook bound');
  const { namespace, serviceAccount, subject, warnAfter } = claims;
  const bound = boundTo(claims);
  const records = await checkObjects(deps, {
    keys: [
      keys.serviceAccount(namespace, serviceAccount.name),
      ...bound.map(({ key }) => key),
      ...claims.credentials.map(credentialKey),
    ],
    uids: [serviceAccount.uid, ...bound.map(({ ref }) => ref.uid)],
    faultOf: (objects) => faultOf(claims, objects, now),
    isFinal: () => true,
  });
  if (claims.credentials.length > 0) deps.onObtainedWith?.(parseCredential(records.at(-1)!));
  if (warnAfter && now > warnAfter) {
    const stale = `subject: ${subject}, seconds after warning threshold: ${now - warnAfter}`;
    deps.annotate?.('authentication.k8s.io/stale-token', stale);
  }
  return claims;
}

function userOf(claims: Pick<Claims, 'namespace' | 'serviceAccount'> & Partial<Claims>): UserInfo {
  const { namespace, serviceAccount, pod, node } = claims;
  const extra: Record<string, string[]> = {};
  const add = (key: string, value: string | undefined) => {
    if (value !== undefined && value !== '') extra[`authentication.kubernetes.io/${key}`] = [value];
  };
  add('credential-id', claims.id && `JTI=${claims.id}`);
  add('node-name', node?.name);
  add('node-uid', node?.uid);
  add('pod-name', pod?.name);
  add('pod-uid', pod?.uid);
  return {
    name: `system:serviceaccount:${namespace}:${serviceAccount.name}`,
    uid: serviceAccount.uid,
    groups: ['system:serviceaccounts', `system:serviceaccounts:${namespace}`],
    extra,
  };
}

/**
 * Service account tokens: JWTs of this cluster's issuers, signed with one of its keys, within their times, for one of
 * the asked audiences, whose account and bound object still exist with the uids that the token names (KEP-1205).
 */
export async function serviceAccountToken(
  token: string,
  audiences: readonly string[],
  deps: TokenDeps,
): Promise<TokenIdentity | undefined> {
  const payload = await signedPayload(token, deps);
  if (payload === undefined) return undefined;
  const claims = readClaims(payload);
  if (claims.audiences.length === 0) deps.annotate?.('authentication.k8s.io/legacy-token', claims.subject);
  const own = claims.audiences.length === 0 ? apiAudiences(deps) : claims.audiences;
  const good = audiences.filter((a) => own.includes(a));
  if (good.length === 0) {
    const list = (a: readonly string[]) => `[${a.map((s) => JSON.stringify(s)).join(' ')}]`;
    throw new TokenFault(`token audiences ${list(own)} is invalid for the target audiences ${list(audiences)}`);
  }
  // Some clusters also give their bound tokens the legacy issuer.
  const isBound = 'kubernetes.io' in payload && issuersOf(deps.config).includes(text(payload.iss));
  const isLegacy = payload.iss === LEGACY_ISSUER && !isBound;
  const account = await (isLegacy ? checkLegacyToken(token, payload, deps) : checkBoundToken(claims, deps));
  return { user: userOf(account), audiences: good };
}
