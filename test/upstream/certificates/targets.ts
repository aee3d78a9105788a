/** Starts the servers of the comparison. `resources` stops them. */
import { spawn } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { cfBlob } from '../../../src/local/tls-proxy/request-head.ts';
import { Processes } from '../../bench/processes.ts';
import { startReference } from '../../bench/reference.ts';
import { Api, type Tree } from '../../e2e/api.ts';
import { startRig } from '../../edge/rig/rig.ts';
import { BINARIES, RELEASE } from '../../reference/release.ts';
import { startLocalCluster } from '../../support/local-cluster.ts';
import { freePort } from '../../support/ports.ts';
import { SETTINGS } from './cases.ts';
import { PROXY_HEADERS, type Target } from './observe.ts';

export type Start = (folder: string, resources: AsyncDisposableStack) => Promise<Target>;

const REVIEWS = '/apis/authentication.k8s.io/v1/selfsubjectreviews';

function userOf(response: Tree): Tree {
  if (response.code === 401) return undefined;
  if (response.status?.userInfo === undefined) throw new Error(`unexpected response ${JSON.stringify(response)}`);
  return response.status.userInfo;
}

function targetOf(kubeconfig: string, identify: Target['identify']): Target {
  const api = new Api(kubeconfig);
  return { send: (...call) => api.send(...call), identify, wait: () => sleep(2000) };
}

function overTls(port: number, resources: AsyncDisposableStack): Target['identify'] {
  const client = spawn('go', ['run', join(import.meta.dirname, 'client.go')], { stdio: ['pipe', 'pipe', 'inherit'] });
  resources.defer(() => void client.stdin.end());
  const lines = createInterface(client.stdout)[Symbol.asyncIterator]();
  return async (chain, { privateKey }) => {
    const call = {
      url: `https://127.0.0.1:${port}${REVIEWS}`,
      chain: chain.map((der) => der.toString('base64')),
      key: privateKey.export({ type: 'pkcs8', format: 'der' }).toString('base64'),
      headers: PROXY_HEADERS,
    };
    client.stdin.write(`${JSON.stringify(call)}\n`);
    return userOf(JSON.parse((await lines.next()).value!));
  };
}

function flagsIn(folder: string): { server: string[]; signer: string[] } {
  const file = (flag: string, content: string): string => {
    writeFileSync(join(folder, flag), content, { mode: 0o600 });
    return `--${flag}=${join(folder, flag)}`;
  };
  const {
    clientCA,
    clusterSigning,
    authentication: { requestHeader },
  } = SETTINGS;
  return {
    server: [
      file('client-ca-file', clientCA),
      file('requestheader-client-ca-file', requestHeader.clientCA),
      `--requestheader-allowed-names=${requestHeader.allowedNames}`,
      `--requestheader-username-headers=${requestHeader.usernameHeaders}`,
    ],
    signer: [
      file('cluster-signing-cert-file', clusterSigning.certificate),
      file('cluster-signing-key-file', clusterSigning.key),
    ],
  };
}

export const reference: Start = async (folder, resources) => {
  const [{ server, signer }, port] = [flagsIn(folder), await freePort()];
  const { kubeconfig, stop } = await startReference(join(folder, 'server'), 'token', 1, port, server);
  resources.defer(stop);
  resources
    .adopt(new Processes(folder), (processes) => processes.stop())
    .start(join(BINARIES, 'kube-controller-manager'), [
      `--kubeconfig=${kubeconfig}`,
      ...['--controllers=csrapproving,csrsigning', '--leader-elect=false', '--secure-port=0', '--kube-api-qps=500'],
      ...signer,
    ]);
  return targetOf(kubeconfig, overTls(port, resources));
};

export const local: Start = async (folder, resources) => {
  const { server, signer } = flagsIn(folder);
  const flags = ['--replicas=1', `--kubernetes-version=${RELEASE}`, '--enable-admission-plugins=NodeRestriction'];
  const cluster = await startLocalCluster([...flags, ...server, ...signer], folder);
  resources.defer(async () => void (await cluster.stop()));
  return targetOf(cluster.run().kubeconfig, overTls(cluster.run().port, resources));
};

/** The deploy bundle, which gets the chain in `request.cf`. */
export const edge: Start = async (_, resources) => {
  const rig = await startRig({ settings: SETTINGS, placement: { replicas: 1, locations: ['weur'] } });
  resources.defer(() => rig.stop());
  return targetOf(rig.kubeconfig, async (chain) => {
    const response = await rig.fetch(REVIEWS, {
      token: null,
      body: {},
      headers: PROXY_HEADERS,
      cf: JSON.parse(cfBlob(chain)),
    });
    return userOf(await response.json());
  });
};
