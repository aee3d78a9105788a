import { X509Certificate } from 'node:crypto';
import { hostname } from 'node:os';
import { basename, join } from 'node:path';
import {
  type KeyPair,
  makeAuthority,
  makeFrontProxyClient,
  makeLeaf,
  type SigningKey,
} from '../../apiserver/tenants/pki.ts';
import { warn } from '../files/files.ts';
import { UsageError } from '../usage.ts';
import { generateSigningKeys, readSigningKeys, SIGNING_KEYS_FILE } from './signing-keys-file.ts';
import { type PairFiles, pairFiles, readStoredPair, type StoredPair, writePair } from './stored-pair.ts';
import {
  bundleOf,
  chainOf,
  endsSoon,
  hasName,
  isIssuedBy,
  parseBundle,
  validityError,
  validityWarning,
} from './x509.ts';

/** Everything that signs or identifies a local cluster. */
export interface ClusterKeys {
  ca: KeyPair;
  /** PEM certificates above `ca`, if it is an intermediate. */
  caIssuers?: string;
  /** Who the server is to aggregated API servers, and the authority that they know it by. */
  frontProxyCA: KeyPair;
  frontProxy: KeyPair;
  server: KeyPair;
  admin: KeyPair;
  /** Keys that sign service account tokens, the newest first. */
  serviceAccount: SigningKey[];
}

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

const CLIENT_AUTH = '1.3.6.1.5.5.7.3.2';
const ANY_USAGE = '2.5.29.37.0';

/** Node.js calls the extended key usage `keyUsage`. */
const clientUsageError = ({ keyUsage }: X509Certificate): string | false =>
  keyUsage?.some((usage) => usage === CLIENT_AUTH || usage === ANY_USAGE) === false &&
  'has an extended key usage without clientAuth';

/** A user's certificate must pass `errorOf`. */
function readUsable(files: PairFiles, errorOf: (own: X509Certificate) => string | false): StoredPair {
  const stored = readStoredPair(files);
  if (stored.own === undefined) return stored;
  const error = validityError(stored.own) || errorOf(stored.own) || clientUsageError(stored.own);
  if (error)
    throw new UsageError(
      `The certificate ${files.cert} ${error}: replace it, or remove it and ${basename(files.key)} to have both generated.`,
    );
  const warning = validityWarning(stored.own);
  if (warning !== undefined) warn('certificate', files.cert, `it ${warning} and is not renewed`);
  return stored;
}

function readAuthority(files: PairFiles): StoredPair {
  const stored = readUsable(files, ({ ca }) => !ca && 'is not a CA (it needs CA:TRUE and the key usage keyCertSign)');
  const isSpent = stored.pair && !stored.own && endsSoon(new X509Certificate(stored.pair.cert));
  return isSpent ? { ...stored, pair: undefined } : stored;
}

const readClient = (files: PairFiles, ca: StoredPair): StoredPair =>
  readUsable(
    files,
    (own) => !(ca.pair && isIssuedBy(own, new X509Certificate(ca.pair.cert))) && `is not signed by ${ca.files.cert}`,
  );

type KeyFolder = Record<'ca' | 'frontProxyCA' | 'frontProxy' | 'server' | 'admin', StoredPair> & {
  serviceAccount: SigningKey[] | undefined;
};

/** Changes nothing. Throws UsageError for a file that can neither be used nor replaced. */
export function readKeyFolder(folder: string): KeyFolder {
  const ca = readAuthority(pairFiles(folder, 'ca'));
  const frontProxyCA = readAuthority(pairFiles(folder, 'front-proxy-ca'));
  return {
    ca,
    frontProxyCA,
    frontProxy: readClient(pairFiles(folder, 'front-proxy-client'), frontProxyCA),
    server: readStoredPair(pairFiles(folder, 'server')),
    admin: readClient(pairFiles(folder, 'admin'), ca),
    serviceAccount: readSigningKeys(join(folder, SIGNING_KEYS_FILE)),
  };
}

/**
 * Reads the keys of a cluster from `folder` and generates what is missing. A generated certificate is renewed when it is
 * near its end, has another CA, or (the server's) lacks one of `names`. Throws UsageError.
 */
export async function clusterKeys(folder: string, names: string[]): Promise<ClusterKeys> {
  const stored = readKeyFolder(folder);
  const { ca, issuers } = splitIssuers(stored.ca.pair ?? (await generate(stored.ca, makeAuthority())));
  const { ca: frontProxyCA } = splitIssuers(
    stored.frontProxyCA.pair ?? (await generate(stored.frontProxyCA, makeAuthority('gunwale-front-proxy-ca'))),
  );
  return {
    ca,
    caIssuers: issuers,
    frontProxyCA,
    frontProxy:
      current(stored.frontProxy, frontProxyCA) ??
      (await generate(stored.frontProxy, makeFrontProxyClient(frontProxyCA))),
    server: await keepServer(stored.server, ca, names),
    admin: current(stored.admin, ca) ?? (await generate(stored.admin, makeAdmin(ca))),
    serviceAccount: stored.serviceAccount ?? (await generateSigningKeys(join(folder, SIGNING_KEYS_FILE))),
  };
}

/** `appended` follows a new certificate in its file. */
export async function keepServer(stored: StoredPair, ca: KeyPair, names: string[], appended = ''): Promise<KeyPair> {
  const kept = current(stored, ca, names);
  if (kept !== undefined) return kept;
  const { cert, key } = await makeServer(ca, names);
  return generate(stored, { cert: cert + appended, key });
}

/** The pair, unless it must be generated. */
function current({ pair, own }: StoredPair, ca: KeyPair, names: string[] = []): KeyPair | undefined {
  if (pair === undefined || own !== undefined) return pair;
  const certificate = new X509Certificate(pair.cert);
  const isCurrent = !endsSoon(certificate) && isIssuedBy(certificate, new X509Certificate(ca.cert));
  return isCurrent && names.every((name) => hasName(certificate, name)) ? pair : undefined;
}

async function generate({ files }: StoredPair, made: KeyPair | Promise<KeyPair>): Promise<KeyPair> {
  const pair = await made;
  writePair(files, pair);
  return pair;
}

/** The CAs above an intermediate must not authenticate clients: they sign for a whole organization. */
function splitIssuers({ cert, key }: KeyPair): { ca: KeyPair; issuers: string } {
  const all = parseBundle(cert);
  const issuers = chainOf(all[0]!, all).slice(1);
  return { ca: { cert: bundleOf(all.filter((one) => !issuers.includes(one))), key }, issuers: bundleOf(issuers) };
}

export function makeServer(ca: KeyPair, names: string[]): Promise<KeyPair> {
  return makeLeaf(ca, [{ CN: ['kube-apiserver'] }], 'serverAuth', names);
}

/** A certificate of an administrator. */
export function makeAdmin(ca: KeyPair, name = 'kubernetes-admin'): Promise<KeyPair> {
  return makeLeaf(ca, [{ O: ['system:masters'] }, { CN: [name] }], 'clientAuth', []);
}
