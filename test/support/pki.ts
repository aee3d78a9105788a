import 'reflect-metadata';
import { createPrivateKey, generateKeyPairSync, type KeyObject } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as x509 from '@peculiar/x509';
import type { KeyPair } from '../../src/apiserver/tenants/pki.ts';
import { temporaryFolder } from './temporary.ts';

export const KINDS = ['RSA', 'P-256', 'P-384', 'P-521'] as const;
export type Kind = (typeof KINDS)[number];

const rsa = { name: 'RSASSA-PKCS1-v1_5', modulusLength: 2048, publicExponent: new Uint8Array([1, 0, 1]) };

export const newKey = (kind: Kind): KeyObject =>
  (kind === 'RSA'
    ? generateKeyPairSync('rsa', { modulusLength: 2048 })
    : generateKeyPairSync('ec', { namedCurve: kind })
  ).privateKey;

export const pemOf = (key: KeyObject, type: 'pkcs1' | 'sec1' | 'pkcs8' | 'spki' = 'pkcs8'): string =>
  key.export({ type, format: 'pem' }).toString();

/** A CA as other tools make it: its name is a UTF8String, and its key identifier is no SHA-1 of its key. */
export async function foreignAuthority(kind: Kind | 'Ed25519'): Promise<KeyPair> {
  const others = { RSA: rsa, Ed25519: { name: 'Ed25519' } }[kind as string];
  const algorithm = { hash: 'SHA-256', ...(others ?? { name: 'ECDSA', namedCurve: kind }) };
  const keys = (await crypto.subtle.generateKey(algorithm, true, ['sign', 'verify'])) as CryptoKeyPair;
  const certificate = await x509.X509CertificateGenerator.createSelfSigned({
    name: new x509.Name([{ O: [{ utf8String: 'Müller, Inc.' }] }, { CN: [{ utf8String: 'corp' }] }]),
    keys,
    signingAlgorithm: algorithm,
    notBefore: new Date(Date.now() - 3_600_000),
    extensions: [new x509.BasicConstraintsExtension(true), new x509.SubjectKeyIdentifierExtension('c0ffee')],
  });
  const der = Buffer.from((await crypto.subtle.exportKey('pkcs8', keys.privateKey)) as ArrayBuffer);
  const key = pemOf(createPrivateKey({ key: der, format: 'der', type: 'pkcs8' }));
  return { cert: `${certificate.toString('pem')}\n`, key };
}

/** Writes files for the current test. Returns a function that replaces each `@NAME` in a text with that file's path. */
export function withFiles(files: Record<string, string | Buffer>): (text: string) => string {
  const folder = temporaryFolder();
  for (const [name, content] of Object.entries(files)) writeFileSync(join(folder, name), content);
  return (text) => text.replaceAll('@', `${folder}/`);
}
