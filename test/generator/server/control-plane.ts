import { execFileSync } from 'node:child_process';
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Release } from '../release.ts';
import { Client, unexpected } from './client.ts';
import { startDaemon } from './daemon.ts';
import { eventually } from './wait.ts';

// The network namespace is ours alone, so ports can be fixed. This one must be: bootstrap.json records it.
const SECURE_PORT = 26443;
const ETCD_URL = 'http://127.0.0.1:2379';

export interface ControlPlane {
  client: Client;
  etcdUrl: string;
  /** All of kube-apiserver's flags. */
  flags: readonly string[];
  /** The server's CA certificate, in PEM. */
  authority: string;
}

/** Upstream's test CA. The server only needs to trust one; no request here presents a certificate. */
function authorityFile({ module }: Release): string {
  const args = ['list', '-m', '-f', '{{.Dir}}', 'k8s.io/kubernetes'];
  return join(execFileSync('go', args, { cwd: module, encoding: 'utf8' }).trim(), 'hack/testdata/ca/ca.crt');
}

/** Writes the credentials, and returns flags like those of a kubeadm cluster. */
function configure(folder: string, authority: string, token: string): string[] {
  const [signingKey, tokens] = [join(folder, 'service-accounts.key'), join(folder, 'tokens.csv')];
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  writeFileSync(signingKey, privateKey.export({ type: 'pkcs1', format: 'pem' }));
  writeFileSync(tokens, `${token},admin,,system:masters\n`);
  return Object.entries({
    'etcd-servers': ETCD_URL,
    'bind-address': '127.0.0.1',
    // Endpoints may not have a loopback address. Nothing connects to this one.
    'advertise-address': '192.0.2.1',
    'secure-port': SECURE_PORT,
    'cert-dir': folder,
    'token-auth-file': tokens,
    'client-ca-file': authority,
    'requestheader-client-ca-file': authority,
    'requestheader-allowed-names': 'front-proxy',
    'requestheader-username-headers': 'X-Remote-User',
    'requestheader-group-headers': 'X-Remote-Group',
    'requestheader-extra-headers-prefix': 'X-Remote-Extra-',
    'service-account-key-file': signingKey,
    'service-account-signing-key-file': signingKey,
    'service-account-issuer': 'https://kubernetes.default.svc',
    'service-cluster-ip-range': '10.0.0.0/24',
    'authorization-mode': 'Node,RBAC',
    'enable-admission-plugins': 'NodeRestriction',
    // Every list then reflects the preceding writes.
    'watch-cache': false,
  }).map(([name, value]) => `--${name}=${value}`);
}

/** The certificate that kube-apiserver generates for itself, followed by its CA's. */
const servingChain = (folder: string): string => readFileSync(join(folder, 'apiserver.crt'), 'utf8');

async function connect(folder: string, token: string): Promise<Client> {
  const client = new Client(SECURE_PORT, servingChain(folder), token);
  const response = await client.send('/readyz');
  if (response.status !== 200) throw unexpected('GET /readyz', response);
  return client;
}

/** build.sh keeps a program that exists, even one that was built before the pinned release changed. */
async function requireVersion(client: Client, { version, programs }: Release): Promise<void> {
  const { gitVersion } = await client.get<{ gitVersion: string }>('/version');
  if (gitVersion !== `v${version}`)
    throw new Error(`${join(programs, 'kube-apiserver')} is ${gitVersion}, not v${version}; delete it to rebuild it.`);
}

/** Runs `use` against a new etcd and kube-apiserver, with their data below `parent`, then stops both. */
export async function withControlPlane(
  release: Release,
  parent: string,
  extraFlags: readonly string[],
  use: (controlPlane: ControlPlane) => Promise<void>,
): Promise<void> {
  const folder = mkdtempSync(join(parent, 'server-'));
  const token = randomUUID();
  const flags = [...configure(folder, authorityFile(release), token), ...extraFlags];
  const etcdFlags = [
    `--data-dir=${join(folder, 'etcd')}`,
    `--listen-client-urls=${ETCD_URL}`,
    `--advertise-client-urls=${ETCD_URL}`,
    '--listen-peer-urls=http://127.0.0.1:2380',
    '--unsafe-no-fsync',
  ];
  const daemons = [
    startDaemon(join(release.programs, 'etcd'), etcdFlags, folder),
    startDaemon(join(release.programs, 'kube-apiserver'), flags, folder),
  ];
  try {
    const client = await eventually(() => connect(folder, token), AbortSignal.any(daemons.map(({ ended }) => ended)));
    await requireVersion(client, release);
    const chain = servingChain(folder);
    await use({ client, etcdUrl: ETCD_URL, flags, authority: chain.slice(chain.lastIndexOf('-----BEGIN')) });
  } finally {
    await Promise.all(daemons.map((daemon) => daemon.stop()));
  }
}
