import type { Buffer } from 'node:buffer';
import { constants, createVerify, verify } from 'node:crypto';
import { DerReader, type Element, inside, integerOf, orError, TAG, X509Error } from './der.ts';
import { type Algorithm, importKey, isNull, type PublicKey, readAlgorithm } from './public-key.ts';

export interface Signature {
  algorithm: Algorithm;
  /** The bytes that were signed. */
  data: Buffer;
  value: Buffer;
}

type Scheme = readonly [keyType: PublicKey['type'] | 'DSA', hash: string, pssSaltLength?: number];

const SCHEMES = new Map<string, Scheme>([
  ['1.2.840.113549.1.1.4', ['RSA', 'md5']],
  ['1.2.840.113549.1.1.5', ['RSA', 'sha1']],
  ['1.3.14.3.2.29', ['RSA', 'sha1']],
  ['1.2.840.113549.1.1.11', ['RSA', 'sha256']],
  ['1.2.840.113549.1.1.12', ['RSA', 'sha384']],
  ['1.2.840.113549.1.1.13', ['RSA', 'sha512']],
  ['1.2.840.10040.4.3', ['DSA', 'sha1']],
  ['2.16.840.1.101.3.4.3.2', ['DSA', 'sha256']],
  ['1.2.840.10045.4.1', ['ECDSA', 'sha1']],
  ['1.2.840.10045.4.3.2', ['ECDSA', 'sha256']],
  ['1.2.840.10045.4.3.3', ['ECDSA', 'sha384']],
  ['1.2.840.10045.4.3.4', ['ECDSA', 'sha512']],
]);
/** By the OID of the hash. */
const PSS_SCHEMES = new Map<string, Scheme>([
  ['2.16.840.1.101.3.4.2.1', ['RSA', 'sha256', 32]],
  ['2.16.840.1.101.3.4.2.2', ['RSA', 'sha384', 48]],
  ['2.16.840.1.101.3.4.2.3', ['RSA', 'sha512', 64]],
]);
const ED25519 = '1.3.101.112';
const PSS = '1.2.840.113549.1.1.10';
const MGF1 = '1.2.840.113549.1.1.8';
const MIN_RSA_BITS = 1024;
const GO_TYPES = { RSA: '*rsa.PublicKey', ECDSA: '*ecdsa.PublicKey', Ed25519: 'ed25519.PublicKey' };

/** Go supports one hash for both message and mask, with a salt of its length. */
function pssScheme({ raw }: Element): Scheme | undefined {
  const fields = new DerReader(raw).sequence();
  const hash = readAlgorithm(inside(fields.read(TAG.constructed)));
  const mask = readAlgorithm(inside(fields.read(TAG.constructed + 1)));
  const saltLength = integerOf(inside(fields.read(TAG.constructed + 2)).read(TAG.integer));
  const trailer = fields.optional(TAG.constructed + 3);
  if (trailer !== undefined && integerOf(inside(trailer).read(TAG.integer)) !== 1) return undefined;
  if (mask.oid !== MGF1 || mask.parameters === undefined) return undefined;
  const hashes = [hash, readAlgorithm(new DerReader(mask.parameters.raw))];
  if (hashes.some(({ oid, parameters }) => oid !== hash.oid || (parameters && !isNull(parameters)))) return undefined;
  const scheme = PSS_SCHEMES.get(hash.oid);
  return scheme?.[2] === saltLength ? scheme : undefined;
}

function schemeOf({ oid, parameters }: Algorithm): Scheme | undefined {
  if (oid === ED25519 && parameters === undefined) return ['Ed25519', ''];
  if (oid !== PSS || parameters === undefined) return SCHEMES.get(oid);
  const scheme = orError(() => pssScheme(parameters));
  return scheme instanceof X509Error ? undefined : scheme;
}

/** With `saltLength`, the padding is PSS, which workerd supports only in `createVerify` and with a PEM key. */
export function verifies(key: PublicKey, data: Buffer, signature: Buffer, hash: string, saltLength?: number): boolean {
  try {
    if (key.type === 'Ed25519') return verify(null, data, importKey(key), signature);
    const pss = saltLength !== undefined && { padding: constants.RSA_PKCS1_PSS_PADDING, saltLength };
    const pem = importKey(key).export({ type: 'spki', format: 'pem' });
    return createVerify(hash)
      .update(data)
      .verify({ key: pem, ...pss }, signature);
  } catch {
    return false;
  }
}

export const isWeak = ({ type, bits }: PublicKey): boolean => type === 'RSA' && bits < MIN_RSA_BITS;

/** SHA-1 is accepted in a request, but not in a certificate. */
export const usesSha1 = ({ algorithm }: Signature): boolean => schemeOf(algorithm)?.[1] === 'sha1';

/** Why the signature is not one of this key. */
export function signatureError({ algorithm, data, value }: Signature, key: PublicKey | undefined): string | undefined {
  const [type, hash, saltLength] = schemeOf(algorithm) ?? [];
  if (hash === 'md5') return 'x509: cannot verify signature: insecure algorithm MD5-RSA';
  if (hash === undefined || key === undefined) return 'x509: cannot verify signature: algorithm unimplemented';
  if (type !== key.type)
    return `x509: signature algorithm specifies an ${type} public key, but have public key of type ${GO_TYPES[key.type]}`;
  if (isWeak(key))
    return `crypto/rsa: ${key.bits}-bit keys are insecure (see https://go.dev/pkg/crypto/rsa#hdr-Minimum_key_size)`;
  if (verifies(key, data, value, hash, saltLength)) return undefined;
  return type === 'RSA' ? 'crypto/rsa: verification error' : `x509: ${type} verification failure`;
}
