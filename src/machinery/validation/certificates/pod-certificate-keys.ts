/** The key of a PodCertificateRequest, and the proof that the requester holds it. */
import { constants } from 'node:crypto';
import type { JsonObject } from '../../api/object.ts';
import { DerReader, fail, orError, X509Error } from '../../certificates/x509/der.ts';
import { type PublicKey, parsePublicKey, readPublicKeyInfo } from '../../certificates/x509/public-key.ts';
import { parseCertificateRequest } from '../../certificates/x509/request.ts';
import { signatureError, verifies } from '../../certificates/x509/signature.ts';
import { text, withoutValue } from '../../meta/checks.ts';
import { causes, type StatusCause } from '../../status/status.ts';

const STUB = 'spec.stubPKCS10Request';
const KEY = 'spec.pkixPublicKey';
const PROOF = 'spec.proofOfPossession';
const MAX_BYTES = 10 << 10;
const UNKNOWN_TYPE = 'unknown public key type; supported types are Ed25519, ECDSA, and RSA';

/** X25519 and DSA, which Go parses as bare keys. */
const OTHER_KEY_TYPES: readonly string[] = ['1.3.101.110', '1.2.840.10040.4.1'];

const bytesOf = (spec: JsonObject, key: string) => Buffer.from(text(spec[key]), 'base64');

function parseBareKey(spki: Buffer): PublicKey | undefined {
  const input = new DerReader(spki);
  const info = readPublicKeyInfo(input);
  if (!input.done) fail('trailing data');
  return OTHER_KEY_TYPES.includes(info.algorithm.oid) ? undefined : (parsePublicKey(info) ?? fail('unknown algorithm'));
}

function keySizeError(key: PublicKey, at: string, curves: string): StatusCause | undefined {
  if (key.type === 'ECDSA' && key.bits === 224)
    return causes.invalid(at, 'curve P-224', `elliptic public keys must use curve ${curves}`);
  const bits = Math.ceil(key.bits / 8) * 8;
  if (key.type !== 'RSA' || bits === 3072 || bits === 4096) return undefined;
  return causes.invalid(at, `${bits}-bit modulus`, 'RSA keys must have modulus size 3072 or 4096');
}

function stubError(bytes: Buffer): StatusCause | undefined {
  if (bytes.length > MAX_BYTES) return causes.tooLong(STUB, MAX_BYTES);
  const stub = orError(() => parseCertificateRequest(bytes));
  if (stub instanceof X509Error) return withoutValue(STUB, 'must be a valid PKCS#10 CSR');
  const { publicKey, signature } = stub;
  if (publicKey === undefined) return withoutValue(STUB, UNKNOWN_TYPE);
  return (
    keySizeError(publicKey, STUB, 'P256, P384, or P521') ??
    (signatureError(signature, publicKey) === undefined ? undefined : withoutValue(STUB, 'invalid signature'))
  );
}

/** The deprecated form: a bare key, and its signature of the pod's uid. */
function proofError(spec: JsonObject): StatusCause | undefined {
  const [spki, proof] = [bytesOf(spec, 'pkixPublicKey'), bytesOf(spec, 'proofOfPossession')];
  if (spki.length > MAX_BYTES) return causes.tooLong(KEY, MAX_BYTES);
  if (proof.length > MAX_BYTES) return causes.tooLong(PROOF, MAX_BYTES);
  const key = orError(() => parseBareKey(spki));
  if (key instanceof X509Error)
    return causes.invalid(KEY, spec.pkixPublicKey, 'must be a valid PKIX-serialized public key');
  if (key === undefined) return causes.invalid(KEY, spec.pkixPublicKey, UNKNOWN_TYPE);
  const saltLength = key.type === 'RSA' ? constants.RSA_PSS_SALTLEN_AUTO : undefined;
  return (
    keySizeError(key, KEY, 'P256 or P384') ??
    (verifies(key, Buffer.from(text(spec.podUID)), proof, 'sha256', saltLength)
      ? undefined
      : withoutValue(PROOF, 'could not verify proof-of-possession signature'))
  );
}

export function requestKeyError(spec: JsonObject): StatusCause | undefined {
  const [stub, key, proof] = [spec.stubPKCS10Request, spec.pkixPublicKey, spec.proofOfPossession].map(Boolean);
  if (stub && !key && !proof) return stubError(bytesOf(spec, 'stubPKCS10Request'));
  if (!stub && key && proof) return proofError(spec);
  return withoutValue('spec', 'exactly one of (stubPKCS10Request) or (pkixPublicKey, proofOfPossession) must be set');
}

/** Whether a stored request, as v1beta1, asks for a certificate for this key. */
export function requestsKey(spec: JsonObject, key: PublicKey): boolean {
  const requested = orError(() =>
    spec.stubPKCS10Request
      ? parseCertificateRequest(bytesOf(spec, 'stubPKCS10Request')).publicKey
      : parseBareKey(bytesOf(spec, 'pkixPublicKey')),
  );
  return !(requested instanceof X509Error) && requested?.spki.equals(key.spki) === true;
}
