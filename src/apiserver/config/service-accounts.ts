/** Rules for the issuers and keys of service account tokens. */

import { createHash, createPrivateKey, createPublicKey, type KeyObject } from 'node:crypto';
import { repeatedIndexes } from '../../util/lists.ts';

const CURVES: readonly string[] = ['prime256v1', 'secp384r1', 'secp521r1'];
/** RS256 needs the lower limit. The upper one bounds the CPU time that a cluster's key can take from an isolate. */
const [MIN_RSA_BITS, MAX_RSA_BITS] = [2048, 8192];

/** kube-apiserver's id of a public key. */
export const keyIdOf = (publicKey: KeyObject): string =>
  createHash('sha256')
    .update(publicKey.export({ type: 'spki', format: 'der' }))
    .digest('base64url');

/** Why a key cannot sign or verify tokens. */
export function tokenKeyError({ asymmetricKeyType: type, asymmetricKeyDetails }: KeyObject): string | undefined {
  const { modulusLength: bits = 0, namedCurve } = asymmetricKeyDetails ?? {};
  if (type !== 'rsa')
    return CURVES.includes(namedCurve ?? '')
      ? undefined
      : `a key of type ${namedCurve ?? type}, but tokens need RSA, P-256, P-384 or P-521`;
  return bits >= MIN_RSA_BITS && bits <= MAX_RSA_BITS
    ? undefined
    : `an RSA key of ${bits} bits, but tokens need ${MIN_RSA_BITS} to ${MAX_RSA_BITS}`;
}

/** As {@link tokenKeyError}, for a JWK. Never quotes it. */
export function jwkError(kind: 'private' | 'public', jwk: Record<string, unknown>): string | undefined {
  try {
    const error = tokenKeyError((kind === 'private' ? createPrivateKey : createPublicKey)({ key: jwk, format: 'jwk' }));
    return error && `is ${error}`;
  } catch {
    return `is not a ${kind} key in JWK form`;
  }
}

/** Whether OpenID Connect Discovery allows the issuer. Otherwise neither its document nor its keys are served. */
export const isDiscoverable = (issuer: string): boolean => /^https:[^?#]*\??#?$/i.test(issuer);

/** Go also accepts a relative URL, and a scheme without anything else. */
const isUrl = (text: string): boolean =>
  !/^\s|\p{Cc}|^[^?]*%(?![\da-f]{2})/iu.test(text) &&
  (URL.canParse(text) || /^[a-z][a-z\d+.-]*:\/*$|^[^:]*[/?#]/i.test(text));

export function issuersError(issuers: readonly string[]): string | undefined {
  if (issuers.includes('')) return 'must not be empty';
  const invalid = issuers.find((issuer) => issuer.includes(':') && !isUrl(issuer));
  if (invalid !== undefined) return `${JSON.stringify(invalid)} contains a ':' but is not a valid URL`;
  const [repeated] = [...repeatedIndexes(issuers)].map((i) => issuers[i]);
  return repeated && `${JSON.stringify(repeated)} is already specified`;
}

export const jwksUriError = (uri: string): string | undefined =>
  uri === '' || (/^https:/i.test(uri) && isUrl(uri)) ? undefined : 'must be an https URL';

export const maxTokenSecondsError = (seconds: number): string | undefined =>
  seconds === 0 || (seconds >= 3600 && seconds <= 2 ** 32) ? undefined : 'must be between 1 hour and 2^32 seconds';

/** The issuer that signs, then the others that are accepted. */
export const issuersOf = (config: { serviceAccountIssuer: string; serviceAccountOtherIssuers: string[] }): string[] => [
  config.serviceAccountIssuer,
  ...config.serviceAccountOtherIssuers,
];
