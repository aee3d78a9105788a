/** A certificate and key at a place where Gunwale generates them unless the user has put a pair there. */
import { X509Certificate } from 'node:crypto';
import { lstatSync, mkdirSync, rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { CA_LIFETIME_MS, DAY_MS, type KeyPair } from '../../apiserver/tenants/pki.ts';
import { attempt } from '../attempt.ts';
import { writePrivately } from '../files/files.ts';
import { UsageError } from '../usage.ts';
import { readCertificateChain, readKeyPair } from './pem.ts';
import { parseBundle } from './x509.ts';

export interface PairFiles {
  cert: string;
  key: string;
}

export interface StoredPair {
  files: PairFiles;
  /** Undefined if a new pair is needed. */
  pair: KeyPair | undefined;
  /** The certificate, if it is the user's. Such a pair is never replaced. */
  own: X509Certificate | undefined;
}

export const pairFiles = (folder: string, name: string): PairFiles => ({
  cert: join(folder, `${name}.crt`),
  key: join(folder, `${name}.key`),
});

/** What every version has generated. It also backdates certificates by five minutes, which makes the lifetime a signature. */
const GENERATED_LIFETIMES: ReadonlyMap<string, number> = new Map([
  ['CN=gunwale-ca', CA_LIFETIME_MS],
  ['CN=gunwale-front-proxy-ca', CA_LIFETIME_MS],
  ['CN=kube-apiserver', 365 * DAY_MS],
  ['CN=front-proxy-client', 365 * DAY_MS],
  ['O=system:masters\nCN=kubernetes-admin', 365 * DAY_MS],
]);
const BACKDATED_MS = 5 * 60_000;

/** Decides by content, because older data folders have no list of what was generated. */
const isGenerated = ({ subject, validFrom, validTo, publicKey, serialNumber }: X509Certificate): boolean =>
  GENERATED_LIFETIMES.get(subject) === Date.parse(validTo) - Date.parse(validFrom) - BACKDATED_MS &&
  publicKey.asymmetricKeyDetails?.namedCurve === 'prime256v1' &&
  // kubeadm has the same subjects and lifetimes, but serial numbers of 8 bytes instead of 16.
  serialNumber.length > 16;

/** A dangling link counts. A folder that cannot be entered is reported by whoever writes to it. */
export const isPresent = (path: string): boolean =>
  attempt(() => lstatSync(path, { throwIfNoEntry: false })) !== undefined;

/** Throws UsageError for files that can neither be used nor replaced. */
export function readStoredPair(files: PairFiles): StoredPair {
  const [hasCert, hasKey] = [isPresent(files.cert), isPresent(files.key)];
  const absent = { files, pair: undefined, own: undefined };
  if (!hasCert && !hasKey) return absent;
  const halfPair = (present: string, missing: string): UsageError =>
    new UsageError(`${present} is half a pair: add ${missing}, or remove it to have both generated.`);
  if (!hasCert) throw halfPair(files.key, files.cert);
  if (!hasKey) {
    if (parseBundle(readCertificateChain('certificate', files.cert)).every(isGenerated)) return absent;
    throw halfPair(files.cert, files.key);
  }
  const pair = readKeyPair('certificate', files.cert, 'key', files.key);
  const certificate = new X509Certificate(pair.cert);
  return { files, pair, own: isGenerated(certificate) ? undefined : certificate };
}

/** A crash between the steps leaves a generated certificate without a key, which the next start replaces. */
export function writePair(files: PairFiles, { cert, key }: KeyPair): void {
  mkdirSync(dirname(files.cert), { recursive: true, mode: 0o700 });
  rmSync(files.key, { force: true });
  writePrivately(files.cert, cert);
  writePrivately(files.key, key);
}
