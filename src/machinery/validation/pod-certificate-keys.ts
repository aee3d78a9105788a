/** The key of a PodCertificateRequest, and the proof that the requester holds it. */
// The X.509 library needs the metadata API, and needs it first.
import 'reflect-metadata';
import { constants, createPublicKey, createVerify, type KeyObject, verify } from 'node:crypto';
import { Pkcs10CertificateRequest } from '@peculiar/x509';
import type { JsonObject } from '../api/object.ts';
import { text, withoutValue } from '../meta/checks.ts';
import { causes, type StatusCause } from '../status/status.ts';
import { requestBytesFault, signedPart } from './der.ts';

const STUB = 'spec.stubPKCS10Request';
const KEY = 'spec.pkixPublicKey';
const PROOF = 'spec.proofOfPossession';
const MAX_BYTES = 10 << 10;
const UNKNOWN_TYPE = 'unknown public key type; supported types are Ed25519, ECDSA, and RSA';

/** The curves that Go can parse. */
const CURVES: readonly string[] = ['secp224r1', 'prime256v1', 'secp384r1', 'secp521r1'];

/** What the X.509 library calls an elliptic key on a curve that it does not know. */
const OTHER_CURVE = '1.2.840.10045.2.1';

/** The key type that each signature algorithm takes. */
const KEY_TYPES: ReadonlyMap<string, string> = new Map([
  ['RSASSA-PKCS1-v1_5', 'rsa'],
  ['RSA-PSS', 'rsa'],
  ['ECDSA', 'ec'],
  ['Ed25519', 'ed25519'],
]);

/** The result of a parser or verifier, or undefined if it throws. */
export function attempt<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

const bytesOf = (spec: JsonObject, key: string) => Buffer.from(text(spec[key]), 'base64');

function parseKey(spki: Buffer): KeyObject | undefined {
  const key = attempt(() => createPublicKey({ key: spki, format: 'der', type: 'spki' }));
  return key?.asymmetricKeyType !== 'ec' || CURVES.includes(key.asymmetricKeyDetails?.namedCurve ?? '')
    ? key
    : undefined;
}

function parseStub(bytes: Buffer): Pkcs10CertificateRequest | undefined {
  if (requestBytesFault(bytes) !== undefined) return undefined;
  return attempt(() => new Pkcs10CertificateRequest(new Uint8Array(bytes)));
}

const keyOfStub = (stub: Pkcs10CertificateRequest) => attempt(() => parseKey(Buffer.from(stub.publicKey.rawData)));

const isSupported = (key: KeyObject): boolean => [...KEY_TYPES.values()].includes(key.asymmetricKeyType ?? '');

function keySizeFault(key: KeyObject, at: string, curves: string): StatusCause | undefined {
  const { namedCurve, modulusLength = 0 } = key.asymmetricKeyDetails ?? {};
  if (namedCurve === 'secp224r1')
    return causes.invalid(at, 'curve P-224', `elliptic public keys must use curve ${curves}`);
  const bits = Math.ceil(modulusLength / 8) * 8;
  if (key.asymmetricKeyType !== 'rsa' || bits === 3072 || bits === 4096) return undefined;
  return causes.invalid(at, `${bits}-bit modulus`, 'RSA keys must have modulus size 3072 or 4096');
}

/** With `saltLength`, the padding is PSS, which workerd supports only in `createVerify` and with a PEM key. */
function verifies(key: KeyObject, data: Uint8Array, signature: Buffer, digest: string, saltLength?: number): boolean {
  if (key.asymmetricKeyType === 'ed25519') return verify(null, data, key, signature);
  const pss = saltLength !== undefined && { padding: constants.RSA_PKCS1_PSS_PADDING, saltLength };
  const pem = key.export({ type: 'spki', format: 'pem' });
  return createVerify(digest)
    .update(data)
    .verify({ key: pem, ...pss }, signature);
}

function isSigned(stub: Pkcs10CertificateRequest, bytes: Buffer, key: KeyObject): boolean {
  const { name, hash } = stub.signatureAlgorithm as { name: string; hash?: { name: string } };
  if (KEY_TYPES.get(name) !== key.asymmetricKeyType) return false;
  const digest = hash?.name.replace('SHA-', 'sha') ?? '';
  const saltLength = name === 'RSA-PSS' ? constants.RSA_PSS_SALTLEN_DIGEST : undefined;
  return verifies(key, signedPart(bytes), Buffer.from(stub.signature), digest, saltLength);
}

function stubFault(bytes: Buffer): StatusCause | undefined {
  if (bytes.length > MAX_BYTES) return causes.tooLong(STUB, MAX_BYTES);
  const stub = parseStub(bytes);
  const algorithm = attempt(() => stub?.publicKey.algorithm.name);
  if (algorithm !== undefined && algorithm !== OTHER_CURVE && !KEY_TYPES.has(algorithm))
    return withoutValue(STUB, UNKNOWN_TYPE);
  const key = stub && keyOfStub(stub);
  if (stub === undefined || key === undefined) return withoutValue(STUB, 'must be a valid PKCS#10 CSR');
  if (!isSupported(key)) return withoutValue(STUB, UNKNOWN_TYPE);
  return (
    keySizeFault(key, STUB, 'P256, P384, or P521') ??
    (attempt(() => isSigned(stub, bytes, key)) ? undefined : withoutValue(STUB, 'invalid signature'))
  );
}

/** The deprecated form: a bare key, and its signature of the pod's uid. */
function proofFault(spec: JsonObject): StatusCause | undefined {
  const [spki, proof] = [bytesOf(spec, 'pkixPublicKey'), bytesOf(spec, 'proofOfPossession')];
  if (spki.length > MAX_BYTES) return causes.tooLong(KEY, MAX_BYTES);
  if (proof.length > MAX_BYTES) return causes.tooLong(PROOF, MAX_BYTES);
  const key = parseKey(spki);
  if (key === undefined) return causes.invalid(KEY, spec.pkixPublicKey, 'must be a valid PKIX-serialized public key');
  if (!isSupported(key)) return causes.invalid(KEY, spec.pkixPublicKey, UNKNOWN_TYPE);
  const saltLength = key.asymmetricKeyType === 'rsa' ? constants.RSA_PSS_SALTLEN_AUTO : undefined;
  return (
    keySizeFault(key, KEY, 'P256 or P384') ??
    (attempt(() => verifies(key, Buffer.from(text(spec.podUID)), proof, 'sha256', saltLength))
      ? undefined
      : withoutValue(PROOF, 'could not verify proof-of-possession signature'))
  );
}

export function requestKeyFault(spec: JsonObject): StatusCause | undefined {
  const [stub, key, proof] = [spec.stubPKCS10Request, spec.pkixPublicKey, spec.proofOfPossession].map(Boolean);
  if (stub && !key && !proof) return stubFault(bytesOf(spec, 'stubPKCS10Request'));
  if (!stub && key && proof) return proofFault(spec);
  return withoutValue('spec', 'exactly one of (stubPKCS10Request) or (pkixPublicKey, proofOfPossession) must be set');
}

/** Whether a stored request, as v1beta1, asks for a certificate for this key. */
export function requestsKey(spec: JsonObject, key: KeyObject): boolean {
  const stub = parseStub(bytesOf(spec, 'stubPKCS10Request'));
  const requested = stub === undefined ? parseKey(bytesOf(spec, 'pkixPublicKey')) : keyOfStub(stub);
  const encoded = (one: KeyObject) => one.export({ type: 'spki', format: 'der' });
  return requested !== undefined && encoded(requested).equals(encoded(key));
}
