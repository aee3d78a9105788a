import { Buffer } from 'node:buffer';
import { createPublicKey, type KeyObject } from 'node:crypto';
import {
  bitsOf,
  DerReader,
  type Element,
  encode,
  fail,
  integerBytesOf,
  integerOf,
  oidOf,
  TAG,
  withMessage,
} from './der.ts';

export interface Algorithm {
  oid: string;
  parameters: Element | undefined;
  /** DER of just these two fields. */
  der: Buffer;
}

export interface PublicKeyInfo {
  algorithm: Algorithm;
  data: Buffer;
}

export interface PublicKey {
  type: 'RSA' | 'ECDSA' | 'Ed25519';
  bits: number;
  /** DER, without any extra fields of the original. */
  spki: Buffer<ArrayBuffer>;
}

const CURVE_BITS: ReadonlyMap<string, number> = new Map([
  ['1.3.132.0.33', 224],
  ['1.2.840.10045.3.1.7', 256],
  ['1.3.132.0.34', 384],
  ['1.3.132.0.35', 521],
]);

export const isNull = (element: Element | undefined): boolean =>
  element?.tag === TAG.null && element.content.length === 0;

export function readAlgorithm(reader: DerReader): Algorithm {
  const fields = reader.sequence('AlgorithmIdentifier');
  const id = fields.read(TAG.oid, 'ObjectIdentifier');
  const oid = oidOf(id);
  const parameters = fields.done ? undefined : fields.read();
  return { oid, parameters, der: encode(TAG.sequence, parameters ? [id.raw, parameters.raw] : [id.raw]) };
}

export function readPublicKeyInfo(reader: DerReader): PublicKeyInfo {
  const fields = reader.sequence('publicKeyInfo');
  return { algorithm: readAlgorithm(fields), data: bitsOf(fields.read(TAG.bitString, 'BitString')) };
}

export const importKey = ({ spki }: PublicKey): KeyObject =>
  createPublicKey({ key: spki, format: 'der', type: 'spki' });

const spkiOf = ({ der }: Algorithm, data: Buffer): Buffer<ArrayBuffer> =>
  encode(TAG.sequence, [der, encode(TAG.bitString, [Buffer.alloc(1), data])]);

function rsaKey({ algorithm, data }: PublicKeyInfo): PublicKey {
  if (!isNull(algorithm.parameters)) fail('x509: RSA key missing NULL parameters');
  const fields = withMessage('x509: invalid RSA public key', () => new DerReader(data).sequence());
  const modulus = withMessage('x509: invalid RSA modulus', () => integerBytesOf(fields.read(TAG.integer)));
  const exponent = withMessage('x509: invalid RSA public exponent', () => {
    const element = fields.read(TAG.integer);
    return { raw: element.raw, value: integerOf(element) };
  });
  const bits = (modulus.length - 1) * 8 + 32 - Math.clz32(modulus[0]!);
  if (modulus.readInt8() < 0 || bits === 0) fail('x509: RSA modulus is not a positive number');
  if (exponent.value <= 0) fail('x509: RSA public exponent is not a positive number');
  // Go reports these four when it uses the key.
  if (modulus.at(-1)! % 2 === 0) fail('crypto/rsa: public modulus is even');
  if (exponent.value === 1) fail('crypto/rsa: public exponent too small or negative');
  if (exponent.value % 2 === 0) fail('crypto/rsa: public exponent is even');
  if (exponent.value >= 2 ** 31) fail('crypto/rsa: public exponent too large');
  return {
    type: 'RSA',
    bits,
    spki: spkiOf(algorithm, encode(TAG.sequence, [encode(TAG.integer, [modulus]), exponent.raw])),
  };
}

function ecdsaKey({ algorithm, data }: PublicKeyInfo): PublicKey {
  const parameters = new DerReader(algorithm.parameters?.raw ?? Buffer.alloc(0));
  const curve = withMessage('x509: invalid ECDSA parameters', () => parameters.oid());
  const bits = CURVE_BITS.get(curve) ?? fail('x509: unsupported elliptic curve');
  if (data[0] !== 4) fail('ecdsa: invalid uncompressed public key');
  if (data.length !== 1 + 2 * Math.ceil(bits / 8)) fail(`invalid P${bits} point encoding`);
  const key: PublicKey = { type: 'ECDSA', bits, spki: spkiOf(algorithm, data) };
  try {
    importKey(key);
  } catch {
    fail(`P${bits} point not on curve`);
  }
  return key;
}

function ed25519Key({ algorithm, data }: PublicKeyInfo): PublicKey {
  if (algorithm.parameters !== undefined) fail('x509: Ed25519 key encoded with illegal parameters');
  if (data.length !== 32) fail('x509: wrong Ed25519 public key size');
  return { type: 'Ed25519', bits: 256, spki: spkiOf(algorithm, data) };
}

const PARSERS = new Map([
  ['1.2.840.113549.1.1.1', rsaKey],
  ['1.2.840.10045.2.1', ecdsaKey],
  ['1.3.101.112', ed25519Key],
]);

/** Undefined for an algorithm whose signatures Go does not verify. */
export const parsePublicKey = (info: PublicKeyInfo): PublicKey | undefined => PARSERS.get(info.algorithm.oid)?.(info);
