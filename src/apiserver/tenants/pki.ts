/** Generates a cluster's certificates and signing keys, in Node.js and in the Worker. */
import { Buffer } from 'node:buffer';
import { createPublicKey, webcrypto } from 'node:crypto';
import { isIP } from 'node:net';
import { keyIdOf } from '../config/service-accounts.ts';

/** A certificate and its private key, both PEM. */
export interface KeyPair {
  cert: string;
  key: string;
}

export const DAY_MS = 24 * 3600 * 1000;
export const CA_LIFETIME_MS = 10 * 365 * DAY_MS;
export const FRONT_PROXY_NAME = 'front-proxy-client';
const LEAF_LIFETIME_MS = 365 * DAY_MS;
/** Start of validity lies back this far, for clients whose clock is behind. */
const CLOCK_SKEW_MS = 5 * 60 * 1000;
const CURVE = { name: 'ECDSA', namedCurve: 'P-256' };
const SIGNATURE = { name: 'ECDSA', hash: 'SHA-256' };
const TOKEN_ALGORITHM = { name: 'RSASSA-PKCS1-v1_5', hash: 'SHA-256' };

/** Loaded when a certificate is made only: a later start does not need it. */
async function certificateLibrary(): Promise<typeof import('@peculiar/x509')> {
  await import('reflect-metadata');
  return import('@peculiar/x509');
}

export async function makeAuthority(name = 'gunwale-ca'): Promise<KeyPair> {
  const x509 = await certificateLibrary();
  const { literalName } = await import('../../machinery/certificates/issued-name.ts');
  const keys = await webcrypto.subtle.generateKey(CURVE, true, ['sign', 'verify']);
  const cert = await x509.X509CertificateGenerator.createSelfSigned({
    name: literalName([{ CN: [name] }]),
    keys,
    signingAlgorithm: SIGNATURE,
    ...validity(CA_LIFETIME_MS),
    extensions: [
      new x509.BasicConstraintsExtension(true, undefined, true),
      new x509.KeyUsagesExtension(
        x509.KeyUsageFlags.digitalSignature | x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign,
        true,
      ),
      await x509.SubjectKeyIdentifierExtension.create(keys.publicKey),
    ],
  });
  return { cert: `${cert.toString('pem')}\n`, key: await privatePem(keys.privateKey) };
}

/** A self-signed certificate for both ends of a connection. It is always valid, whatever the clock does. */
export async function makePeerCertificate(host: string): Promise<KeyPair> {
  const x509 = await certificateLibrary();
  const keys = await webcrypto.subtle.generateKey(CURVE, true, ['sign', 'verify']);
  const cert = await x509.X509CertificateGenerator.createSelfSigned({
    name: [{ CN: [host] }],
    keys,
    signingAlgorithm: SIGNATURE,
    notBefore: new Date(0),
    notAfter: new Date('2999-12-31'),
    extensions: [new x509.SubjectAlternativeNameExtension([{ type: 'dns', value: host }])],
  });
  return { cert: `${cert.toString('pem')}\n`, key: await privatePem(keys.privateKey) };
}

export async function makeLeaf(
  ca: KeyPair,
  subject: Record<string, string[]>[],
  usage: 'serverAuth' | 'clientAuth',
  names: string[],
  lifetimeMs = LEAF_LIFETIME_MS,
): Promise<KeyPair> {
  const keys = await webcrypto.subtle.generateKey(CURVE, true, ['sign', 'verify']);
  const cert = await certify(ca, keys.publicKey, { subject, usage, names, lifetimeMs });
  return { cert, key: await privatePem(keys.privateKey) };
}

export interface LeafFields {
  subject: Record<string, string[]>[];
  usage: 'serverAuth' | 'clientAuth';
  names: string[];
  lifetimeMs: number;
}

/** A PEM certificate for a key. */
export async function certify(
  ca: KeyPair,
  publicKey: webcrypto.CryptoKey,
  { subject, usage, names, lifetimeMs }: LeafFields,
): Promise<string> {
  const x509 = await certificateLibrary();
  const { literalName } = await import('../../machinery/certificates/issued-name.ts');
  const { issuedBy } = await import('../../machinery/certificates/authority.ts');
  const issued = await issuedBy(new x509.X509Certificate(ca.cert), ca.key);
  const alternatives = names.map((value) => ({ type: isIP(value) ? ('ip' as const) : ('dns' as const), value }));
  const cert = await x509.X509CertificateGenerator.create({
    ...issued,
    subject: literalName(subject),
    publicKey,
    ...validity(lifetimeMs),
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage[usage]]),
      ...issued.extensions,
      ...(alternatives.length > 0 ? [new x509.SubjectAlternativeNameExtension(alternatives)] : []),
    ],
  });
  return `${cert.toString('pem')}\n`;
}

function validity(lifetimeMs: number): { notBefore: Date; notAfter: Date } {
  const now = Date.now();
  return { notBefore: new Date(now - CLOCK_SKEW_MS), notAfter: new Date(now + lifetimeMs) };
}

async function privatePem(key: webcrypto.CryptoKey): Promise<string> {
  const base64 = Buffer.from(await webcrypto.subtle.exportKey('pkcs8', key)).toString('base64');
  return `-----BEGIN PRIVATE KEY-----\n${base64.replace(/.{1,64}/g, '$&\n')}-----END PRIVATE KEY-----\n`;
}

/** The certificate that the server presents to aggregated API servers. */
export function makeFrontProxyClient(ca: KeyPair, lifetimeMs?: number): Promise<KeyPair> {
  return makeLeaf(ca, [{ CN: [FRONT_PROXY_NAME] }], 'clientAuth', [], lifetimeMs);
}

export interface SigningKey {
  kid: string;
  privateJwk: webcrypto.JsonWebKey;
}

/** An ES256 key is much faster to generate. */
export async function makeServiceAccountKey(algorithm: 'RS256' | 'ES256' = 'RS256'): Promise<SigningKey> {
  const rsa = { ...TOKEN_ALGORITHM, modulusLength: 2048, publicExponent: new Uint8Array([1, 0, 1]) };
  const { privateKey } = await webcrypto.subtle.generateKey(algorithm === 'RS256' ? rsa : CURVE, true, [
    'sign',
    'verify',
  ]);
  const kid = keyIdOf(createPublicKey(await privatePem(privateKey)));
  return { kid, privateJwk: await webcrypto.subtle.exportKey('jwk', privateKey) };
}
