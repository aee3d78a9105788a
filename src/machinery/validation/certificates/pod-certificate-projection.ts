import type { JsonObject } from '../../api/object.ts';
import { each, has, integer, oneOf, part, text } from '../../meta/checks.ts';
import { qualifiedNameErrors } from '../../meta/labels.ts';
import { causes, type StatusCause } from '../../status/status.ts';
import { filePathErrors } from '../shared/paths.ts';
import { signerErrors } from './signer-names.ts';

const KEY_TYPES = ['RSA3072', 'RSA4096', 'ECDSAP256', 'ECDSAP384', 'ECDSAP521', 'ED25519'];
const PATHS = ['credentialBundlePath', 'keyPath', 'certificateChainPath'];
const MAX_ANNOTATION_BYTES = 256 << 10;
const DAY = 86_400;

export const MIN_LIFETIME_SECONDS = 3600;

export function maxLifetimeSeconds(signer: string): number {
  return `.${signer.split('/')[0]}`.endsWith('.kubernetes.io') ? DAY : 91 * DAY;
}

/** Causes in the annotations that a pod passes to its signer. */
export function userAnnotationErrors(annotations: JsonObject, at: string): StatusCause[] {
  const out = Object.keys(annotations).flatMap((written) => {
    const key = written.toLowerCase();
    if (key === '') return [causes.required(at)];
    const errors = qualifiedNameErrors(key);
    if (errors.length > 0 || key.includes('/')) return each(at, key, errors);
    return [causes.invalid(at, key, 'must be a domain-prefixed key (such as "acme.io/foo")')];
  });
  const bytes = Object.entries(annotations).reduce(
    (sum, [key, value]) => sum + Buffer.byteLength(key + text(value)),
    0,
  );
  return bytes > MAX_ANNOTATION_BYTES ? [...out, causes.tooLong(at, MAX_ANNOTATION_BYTES)] : out;
}

function lifetimeErrors(source: JsonObject, at: string): StatusCause[] {
  if (!has(source, 'maxExpirationSeconds')) return [];
  const [seconds, max] = [integer(source.maxExpirationSeconds), maxLifetimeSeconds(text(source.signerName))];
  if (seconds >= MIN_LIFETIME_SECONDS && seconds <= max) return [];
  const bound = seconds > max ? `<= ${max}` : `>= ${MIN_LIFETIME_SECONDS}`;
  return [causes.invalid(`${at}.maxExpirationSeconds`, seconds, `if provided, maxExpirationSeconds must be ${bound}`)];
}

/** Adds to `out` the causes in a `podCertificate` source. `claimPath` adds one for a path that the volume already has. */
export function checkPodCertificateProjection(
  source: JsonObject,
  at: string,
  out: StatusCause[],
  claimPath: (path: string) => void,
): void {
  out.push(
    ...signerErrors(text(source.signerName), `${at}.signerName`),
    ...userAnnotationErrors(part(source, 'userAnnotations'), `${at}.userAnnotations`),
    ...oneOf(source.keyType, `${at}.keyType`, KEY_TYPES, false),
    ...lifetimeErrors(source, at),
  );
  const keys = PATHS.filter((key) => text(source[key]) !== '');
  for (const key of keys) {
    out.push(...filePathErrors(text(source[key]), `${at}.${key}`));
    claimPath(text(source[key]));
  }
  if (keys.length === 0)
    out.push(causes.required(at, 'specify at least one of credentialBundlePath, keyPath, and certificateChainPath'));
}
