/** Builds requests and certificates byte by byte, also invalid ones. It shares no code with the server. */
import { constants, createPublicKey, generateKeyPairSync, type KeyObject, sign } from 'node:crypto';
import { fixedKey } from '../../conformance/x509.mjs';

export type Bytes = Buffer | string;

export const hex = (text: string): Buffer => Buffer.from(text, 'hex');

export function der(tag: number, ...parts: Bytes[]): Buffer {
  const body = Buffer.concat(parts.map((part) => Buffer.from(part)));
  const digits = hex(
    body.length
      .toString(16)
      .padStart(8, '0')
      .replace(/^(00)+/, ''),
  );
  return Buffer.concat([
    Buffer.from(body.length < 128 ? [tag, body.length] : [tag, 128 + digits.length, ...digits]),
    body,
  ]);
}

export const sequence = (...parts: Bytes[]): Buffer => der(0x30, ...parts);
export const set = (...parts: Bytes[]): Buffer => der(0x31, ...parts);
export const oid = (bytes: string): Buffer => der(6, hex(bytes));
export const NULL = hex('0500');
const TRUE = hex('0101ff');
export const [CN, O, UID] = ['550403', '55040a', '2b0601040183c25302'];

/** A string becomes a UTF8String. */
export const attribute = (type: string, value: Bytes): Buffer =>
  sequence(oid(type), typeof value === 'string' ? der(12, value) : value);
export const rdn = (type: string, value: Bytes): Buffer => set(attribute(type, value));
export const extension = (type: string, value: Buffer, critical = false): Buffer =>
  sequence(oid(type), critical ? TRUE : '', der(4, value));
export const extensionRequest = (...values: Buffer[]): Buffer => sequence(oid('2a864886f70d01090e'), set(...values));
export const IS_CA = extension('551d13', sequence(TRUE), true);

export interface Key {
  privateKey: KeyObject;
  spki: Buffer;
  /** The identifier of its signature algorithm. */
  algorithm: Buffer;
  hash: string | null;
  saltLength?: number;
}

function keyOf(privateKey: KeyObject, algorithm: string, hash: string | null): Key {
  const spki = createPublicKey(privateKey).export({ type: 'spki', format: 'der' });
  return {
    privateKey,
    spki,
    algorithm: sequence(oid(algorithm), privateKey.asymmetricKeyType === 'rsa' ? NULL : ''),
    hash,
  };
}

export const ed25519 = (seed: number): Key => keyOf(fixedKey(seed), '2b6570', null);

const ecdsa = (namedCurve: string, algorithm = '0302', hash = 'sha256'): Key =>
  keyOf(generateKeyPairSync('ec', { namedCurve }).privateKey, `2a8648ce3d04${algorithm}`, hash);

const rsaKey = (modulusLength: number): KeyObject => generateKeyPairSync('rsa', { modulusLength }).privateKey;
const RSA = rsaKey(2048);
const rsa = (algorithm: string, hash: string, key = RSA): Key => keyOf(key, `2a864886f70d0101${algorithm}`, hash);

function pss(saltLength: number): Key {
  const hash = sequence(oid('608648016503040201'), NULL);
  const parameters = [hash, sequence(oid('2a864886f70d010108'), hash), der(2, Buffer.of(saltLength))];
  const algorithm = sequence(oid('2a864886f70d01010a'), sequence(...parameters.map((one, i) => der(0xa0 + i, one))));
  return { ...rsa('0b', 'sha256'), algorithm, saltLength };
}

const P256 = ecdsa('P-256');
const withPoint = (point: Buffer): Key => ({ ...P256, spki: sequence(P256.spki.subarray(2, 23), der(3, '\0', point)) });

export const KEYS: Readonly<Record<string, Key>> = {
  'P-256': P256,
  'P-224': ecdsa('P-224'),
  'P-384': ecdsa('P-384', '0303', 'sha384'),
  'P-521': ecdsa('P-521', '0304', 'sha512'),
  secp256k1: ecdsa('secp256k1'),
  'ECDSA with SHA-1': ecdsa('P-256', '01', 'sha1'),
  'ECDSA with SHA-224': ecdsa('P-256', '0301', 'sha224'),
  'ECDSA with the wrong hash': { ...P256, hash: 'sha384' },
  'ECDSA declared as RSA': { ...P256, algorithm: rsa('0b', 'sha256').algorithm },
  'compressed point': withPoint(Buffer.concat([Buffer.of(2 + (P256.spki.at(-1)! % 2)), P256.spki.subarray(-64, -32)])),
  'point off the curve': withPoint(Buffer.alloc(65, 4)),
  'short point': withPoint(Buffer.alloc(64, 4)),
  RSA: rsa('0b', 'sha256'),
  'RSA with SHA-512': rsa('0d', 'sha512'),
  'RSA with SHA-1': rsa('05', 'sha1'),
  'RSA with MD5': rsa('04', 'md5'),
  'RSA with the wrong hash': rsa('0b', 'sha384'),
  'RSA-1024': rsa('0b', 'sha256', rsaKey(1024)),
  'RSA-768': rsa('0b', 'sha256', rsaKey(768)),
  'RSA-PSS': pss(32),
  'RSA-PSS with a short salt': pss(20),
  'RSA-PSS with an undeclared salt': { ...pss(32), saltLength: 20 },
  Ed448: keyOf(generateKeyPairSync('ed448').privateKey, '2b6571', null),
  'Ed25519 with parameters': { ...ed25519(9), algorithm: sequence(oid('2b6570'), NULL) },
  'another key signs': { ...ed25519(9), privateKey: fixedKey(8) },
};

function signed(content: Buffer, { privateKey: key, algorithm, hash, saltLength }: Key): Buffer {
  const signer = saltLength === undefined ? key : { key, padding: constants.RSA_PKCS1_PSS_PADDING, saltLength };
  return sequence(content, algorithm, der(3, '\0', sign(hash, content, signer)));
}

/** The subject of a request or certificate. */
export interface Party {
  rdns: Buffer[];
  extensions: Buffer[];
  key: Key;
  /** Changes the fields before they are signed. */
  edit?: (fields: Buffer[]) => Buffer[];
}

export function requestOf({ rdns, extensions, key, edit }: Party): Buffer {
  const attributes = der(0xa0, extensions.length > 0 ? extensionRequest(sequence(...extensions)) : '');
  const fields = [hex('020100'), sequence(...rdns), key.spki, attributes];
  return signed(sequence(...(edit?.(fields) ?? fields)), key);
}

export function certificateOf({ rdns, extensions, key, edit }: Party, issuer: Party): Buffer {
  const fields = [
    hex('a003020102'),
    hex('020101'),
    issuer.key.algorithm,
    sequence(...issuer.rdns),
    sequence(der(23, '200101000000Z'), der(24, '21200101000000Z')),
    sequence(...rdns),
    key.spki,
    ...(extensions.length > 0 ? [der(0xa3, sequence(...extensions))] : []),
  ];
  return signed(sequence(...(edit?.(fields) ?? fields)), issuer.key);
}
