/** The reference of the benchmarks: kube-apiserver over three etcd members with synced writes. */

import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { writePrivately } from '../../src/local/files/files.ts';
import { kubeconfig } from '../../src/local/kubeconfig/kubeconfig.ts';
import { clusterKeys } from '../../src/local/pki/certificates.ts';
import { Api } from '../e2e/api.ts';
import { BINARIES } from '../reference/release.ts';
import { execute } from '../runner/execute.ts';
import { program } from '../runner/requirements.ts';
import { freePort } from '../support/ports.ts';
import { buildPrograms } from '../upstream/programs.ts';
import { bearer, Processes, type Server } from './processes.ts';

/** Builds kube-apiserver, etcd and the other programs, where they are not cached. Building needs Go and the network. */
export async function buildReference(others: readonly string[] = []): Promise<void> {
  const names = ['kube-apiserver', 'etcd', ...others];
  const { error } = await execute(buildPrograms(names));
  if (error === undefined) return;
  throw new Error(`could not build ${names.join(', ')}: ${program('go').met() ? error : 'needs go on PATH'}`);
}

const flags = (values: Record<string, string | number>): string[] =>
  Object.entries(values).map(([name, value]) => `--${name}=${value}`);

/** Returns the members' client URLs. */
async function startEtcd(processes: Processes, count: number): Promise<string[]> {
  const freeUrl = async (): Promise<string> => `http://127.0.0.1:${await freePort()}`;
  const members = await Promise.all(
    ['a', 'b', 'c']
      .slice(0, count)
      .map(async (name) => ({ name, clientUrl: await freeUrl(), peerUrl: await freeUrl() })),
  );
  for (const { name, clientUrl, peerUrl } of members)
    processes.start(
      join(BINARIES, 'etcd'),
      flags({
        name,
        'initial-cluster': members.map((member) => `${member.name}=${member.peerUrl}`).join(),
        'initial-advertise-peer-urls': peerUrl,
        'listen-peer-urls': peerUrl,
        'advertise-client-urls': clientUrl,
        'listen-client-urls': clientUrl,
      }),
    );
  return members.map(({ clientUrl }) => clientUrl);
}

/** Keeps its data in the new `folder`. Throws if it does not become ready. */
export async function startReference(
  folder: string,
  credential: 'certificate' | 'token' = 'certificate',
  etcdMembers: 1 | 3 = 3,
  fixedPort?: number,
  moreFlags: readonly string[] = [],
  moreTokens = '',
): Promise<Server & { startMs: number }> {
  await buildReference();
  const { ca, admin } = await clusterKeys(join(folder, 'pki'), ['127.0.0.1']);
  const [port, token, file] = [fixedPort ?? (await freePort()), randomUUID(), join(folder, 'kubeconfig')];
  writePrivately(join(folder, 'tokens.csv'), `${token},admin,admin,system:masters\n${moreTokens}`);
  writePrivately(file, kubeconfig(`https://127.0.0.1:${port}`, ca.cert, credential === 'token' ? { token } : admin));
  const started = performance.now();
  const processes = new Processes(folder);
  processes.start(
    join(BINARIES, 'kube-apiserver'),
    flags({
      'etcd-servers': (await startEtcd(processes, etcdMembers)).join(),
      'bind-address': '127.0.0.1',
      'advertise-address': '127.0.0.1',
      'endpoint-reconciler-type': 'none',
      'secure-port': port,
      'tls-cert-file': 'pki/server.crt',
      'tls-private-key-file': 'pki/server.key',
      'client-ca-file': 'pki/ca.crt',
      'token-auth-file': 'tokens.csv',
      'authorization-mode': 'Node,RBAC',
      'enable-admission-plugins': 'NodeRestriction',
      'service-account-issuer': 'https://kubernetes.default.svc',
      'service-account-key-file': 'pki/server.crt',
      'service-account-signing-key-file': 'pki/server.key',
      'service-cluster-ip-range': '10.96.0.0/16',
    }).concat(moreFlags),
  );
  const api = new Api(file);
  await processes.waitFor(() => api.get('/readyz', bearer(token)));
  return { kubeconfig: file, pids: processes.pids, stop: () => processes.stop(), startMs: performance.now() - started };
}
