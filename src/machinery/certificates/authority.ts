// The X.509 library needs the metadata API, and needs it first.
import 'reflect-metadata';
import { createPrivateKey } from 'node:crypto';
import {
  AuthorityKeyIdentifierExtension,
  type Extension,
  type Name,
  SubjectKeyIdentifierExtension,
  type X509Certificate,
} from '@peculiar/x509';

const HASHES: Readonly<Record<string, string>> = { 'P-384': 'SHA-384', 'P-521': 'SHA-512' };

/** The parameters of a new certificate that depend on its CA. */
export interface IssuerParameters {
  issuer: Name;
  signingKey: CryptoKey;
  signingAlgorithm: { name: string; hash: string };
  extensions: Extension[];
}

/**
 * `key`: PEM of an RSA, EC or Ed25519 key. Name and key identifier are copied from the CA's certificate, because
 * verifiers compare their bytes.
 */
export async function issuedBy(ca: X509Certificate, key: string): Promise<IssuerParameters> {
  const { name, namedCurve } = ca.publicKey.algorithm as { name: string; namedCurve?: string };
  const hash = HASHES[namedCurve ?? ''] ?? 'SHA-256';
  const algorithm = { name, hash, ...(namedCurve && { namedCurve }) };
  const pkcs8 = createPrivateKey(key).export({ type: 'pkcs8', format: 'der' });
  const identifier = ca.getExtension(SubjectKeyIdentifierExtension);
  return {
    issuer: ca.subjectName,
    signingKey: await crypto.subtle.importKey('pkcs8', pkcs8, algorithm, false, ['sign']),
    signingAlgorithm: { name, hash },
    extensions: identifier ? [new AuthorityKeyIdentifierExtension(identifier.keyId)] : [],
  };
}
