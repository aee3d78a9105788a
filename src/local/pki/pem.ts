/** Reads keys and certificates from the PEM files that flags name. Every function throws UsageError. */
import { createPrivateKey, createPublicKey, type KeyObject, X509Certificate } from 'node:crypto';
import type { KeyPair } from '../../apiserver/tenants/pki.ts';
import { pemBlocks } from '../../util/pem.ts';
import { attempt } from '../attempt.ts';
import { readGiven } from '../files/files.ts';
import { UsageError } from '../usage.ts';

interface Block {
  label: string;
  der: Buffer;
  encrypted: boolean;
}

const CURVES: readonly string[] = ['prime256v1', 'secp384r1', 'secp521r1'];

/** Skips text around the blocks. */
function readBlocks(flag: string, path: string): Block[] {
  return pemBlocks(readGiven(flag, path)).map(({ label, body }) => ({
    label,
    der: Buffer.from(body.replace(/^.*:.*$/gm, ''), 'base64'),
    encrypted: label.startsWith('ENCRYPTED') || body.includes('Proc-Type: 4,ENCRYPTED'),
  }));
}

export function unusable(flag: string, path: string, cause: string): never {
  throw new UsageError(`The ${flag} ${path} ${cause}.`);
}

const isPrivateKey = ({ label }: Block): boolean => label.endsWith('PRIVATE KEY');

/** Like Go's crypto/tls, does not trust the label to tell the encoding. */
function privateKeyOf({ der }: Block): KeyObject | undefined {
  return (['pkcs8', 'pkcs1', 'sec1'] as const)
    .map((type) => attempt(() => createPrivateKey({ key: der, format: 'der', type })))
    .find(Boolean);
}

function whyNoKey(blocks: readonly Block[]): string {
  if (blocks.some(({ encrypted }) => encrypted))
    return 'holds an encrypted key: remove the passphrase with "openssl pkey"';
  if (blocks.some(({ label }) => label === 'OPENSSH PRIVATE KEY'))
    return 'holds a key in OpenSSH format: convert it with "ssh-keygen -p -m PEM"';
  return blocks.some(isPrivateKey) ? 'holds a damaged private key' : 'holds no PEM private key';
}

/** The curve of an EC key, otherwise its type. */
const kindOf = (key: KeyObject): string => key.asymmetricKeyDetails?.namedCurve ?? key.asymmetricKeyType ?? 'unknown';

/** The first private key of a file, as PKCS #8 PEM. */
export function readPrivateKey(flag: string, path: string): string {
  const blocks = readBlocks(flag, path).filter(isPrivateKey);
  const key = blocks.map(privateKeyOf).find(Boolean) ?? unusable(flag, path, whyNoKey(blocks));
  if (!['rsa', 'ed25519', ...CURVES].includes(kindOf(key)))
    unusable(flag, path, `holds a key of type ${kindOf(key)}: use RSA, P-256, P-384 or P-521`);
  // The JWK drops explicit curve parameters and point compression, which Web Crypto does not read.
  const normalized = createPrivateKey({ key: key.export({ format: 'jwk' }), format: 'jwk' });
  return normalized.export({ type: 'pkcs8', format: 'pem' }).toString();
}

function publicKeyOf(block: Block): KeyObject | undefined {
  const { der } = block;
  return [
    () => createPublicKey({ key: der, format: 'der', type: 'spki' }),
    () => new X509Certificate(der).publicKey,
    () => createPublicKey(privateKeyOf(block)!),
    () => createPublicKey({ key: der, format: 'der', type: 'pkcs1' }),
  ]
    .map(attempt)
    .find(Boolean);
}

/** The public keys of all the public keys, private keys and certificates in a file. */
export function readPublicKeys(flag: string, path: string): KeyObject[] {
  const blocks = readBlocks(flag, path).filter(({ label }) => /(KEY|CERTIFICATE)$/.test(label));
  if (blocks.length === 0) unusable(flag, path, 'holds no PEM key or certificate');
  return blocks.map(
    (block) =>
      publicKeyOf(block) ??
      unusable(flag, path, isPrivateKey(block) ? whyNoKey([block]) : `holds a damaged ${block.label.toLowerCase()}`),
  );
}

/** The certificates of a file in their order, as PEM and without anything else that it holds. */
export function readCertificateChain(flag: string, path: string): string {
  const blocks = readBlocks(flag, path).filter(({ label }) => label === 'CERTIFICATE');
  if (blocks.length === 0) unusable(flag, path, 'holds no PEM certificate');
  return blocks
    .map(
      ({ der }, index) =>
        attempt(() => new X509Certificate(der).toString()) ??
        unusable(flag, path, `holds a damaged certificate (number ${index + 1})`),
    )
    .join('');
}

/** A certificate with its chain, and its key. Both may be in one file. */
export function readKeyPair(certFlag: string, certPath: string, keyFlag: string, keyPath: string): KeyPair {
  const pair = { cert: readCertificateChain(certFlag, certPath), key: readPrivateKey(keyFlag, keyPath) };
  if (!attempt(() => new X509Certificate(pair.cert).checkPrivateKey(createPrivateKey(pair.key))))
    unusable(keyFlag, keyPath, `does not match the first certificate in the ${certFlag} ${certPath}`);
  return pair;
}
