import { X509Certificate } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { hostname } from 'node:os';
import { join } from 'node:path';
import {
  DAY_MS,
  type KeyPair,
  makeAuthority,
  makeFrontProxyClient,
  makeLeaf,
  makeServiceAccountKey,
  type SigningKey,
} from '../tenants/pki.ts';
import { writePrivately } from './files.ts';

/** Everything that signs or identifies a local cluster. */
export interface ClusterKeys {
  ca: KeyPair;
  /** Who the server is to aggregated API servers, and the authority that they know it by. */
  frontProxyCA: KeyPair;
  frontProxy: KeyPair;
  server: KeyPair;
  admin: KeyPair;
  /** Keys that sign service account tokens, the newest first. */
  serviceAccount: SigningKey[];
}
/** Certificates with less life left than this are made anew at start. */
const RENEW_BEFORE_MS = 30 * DAY_MS;

/** Names under which clients inside and outside the cluster reach the server, as kube-apiserver's own certificate has. */
export function serverNames(firstServiceAddress: string, addresses: string[]): string[] {
  const service = [
    'kubernetes',
    'kubernetes.default',
    'kubernetes.default.svc',
    'kubernetes.default.svc.cluster.local',
  ];
  return [...new Set(['localhost', ...service, hostname(), '127.0.0.1', '::1', firstServiceAddress, ...addresses])];
}

/**
 * Reads the keys of a cluster from `folder`, making what is missing, near its end, or (server certificate) without
 * one of `names`. A new certificate authority makes new leaves.
 */
export async function clusterKeys(folder: string, names: string[]): Promise<ClusterKeys> {
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const ca = await keep(folder, 'ca', lives, () => makeAuthority());
  const isOf = (issuer: KeyPair) => (pair: KeyPair) =>
    new X509Certificate(pair.cert).verify(new X509Certificate(issuer.cert).publicKey);
  const signed = (pair: KeyPair) => lives(pair) && isOf(ca)(pair);
  const frontProxyCA = await keep(folder, 'front-proxy-ca', lives, () => makeAuthority('gunwale-front-proxy-ca'));
  return {
    ca,
    frontProxyCA,
    frontProxy: await keep(
      folder,
      'front-proxy-client',
      (pair) => lives(pair) && isOf(frontProxyCA)(pair),
      () => makeFrontProxyClient(frontProxyCA),
    ),
    server: await keep(
      folder,
      'server',
      (pair) => signed(pair) && covers(pair, names),
      () => makeServer(ca, names),
    ),
    admin: await keep(folder, 'admin', signed, () => makeAdmin(ca)),
    serviceAccount: await serviceAccountKeys(join(folder, 'service-account.json')),
  };
}

async function keep(
  folder: string,
  name: string,
  good: (pair: KeyPair) => boolean,
  make: () => Promise<KeyPair>,
): Promise<KeyPair> {
  const [certFile, keyFile] = [join(folder, `${name}.crt`), join(folder, `${name}.key`)];
  if (existsSync(certFile) && existsSync(keyFile)) {
    const pair = { cert: readFileSync(certFile, 'utf8'), key: readFileSync(keyFile, 'utf8') };
    if (good(pair)) return pair;
  }
  const pair = await make();
  writePrivately(keyFile, pair.key);
  writePrivately(certFile, pair.cert);
  return pair;
}

function lives({ cert }: KeyPair): boolean {
  return Date.parse(new X509Certificate(cert).validTo) - Date.now() > RENEW_BEFORE_MS;
}

function covers({ cert }: KeyPair, names: string[]): boolean {
  const certificate = new X509Certificate(cert);
  return names.every((name) => (isIP(name) ? certificate.checkIP(name) : certificate.checkHost(name)) !== undefined);
}

export function makeServer(ca: KeyPair, names: string[]): Promise<KeyPair> {
  return makeLeaf(ca, [{ CN: ['kube-apiserver'] }], 'serverAuth', names);
}

/** A certificate of an administrator. */
export function makeAdmin(ca: KeyPair, name = 'kubernetes-admin'): Promise<KeyPair> {
  return makeLeaf(ca, [{ O: ['system:masters'] }, { CN: [name] }], 'clientAuth', []);
}

async function serviceAccountKeys(path: string): Promise<ClusterKeys['serviceAccount']> {
  if (existsSync(path)) return JSON.parse(readFileSync(path, 'utf8')) as ClusterKeys['serviceAccount'];
  const keys = [await makeServiceAccountKey()];
  writePrivately(path, JSON.stringify(keys));
  return keys;
}
