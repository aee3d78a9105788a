/** The control planes that test nodes join. Each is at SERVER_URL. */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { generateRootKey } from '../../src/apiserver/tenants/root-key.ts';
import { writePrivately } from '../../src/local/files/files.ts';
import { clusterKeys, serverNames } from '../../src/local/pki/certificates.ts';
import { Processes } from '../bench/processes.ts';
import { startReference } from '../bench/reference.ts';
import { Api } from '../e2e/api.ts';
import { BINARIES, RELEASE } from '../reference/release.ts';
import { CHECKOUT } from '../runner/execute.ts';
import { forwardToLoopback, SERVER_ADDRESS, SERVER_PORT, SERVICE_RANGE } from './network.ts';
import { ServerProcess } from './server-process.ts';

export interface ControlPlane {
  kubeconfig: string;
  /** Holds `pki/`, and for Gunwale `operator.kubeconfig`. */
  data: string;
  /** Absent for the reference. */
  process?: ServerProcess;
}

type Start = (
  folder: string,
  flags: readonly string[],
  resources: AsyncDisposableStack,
  env?: NodeJS.ProcessEnv,
) => Promise<ControlPlane>;

const COMMON_FLAGS = [
  `--service-cluster-ip-range=${SERVICE_RANGE}`,
  '--enable-admission-plugins=NodeRestriction',
  '--kubelet-preferred-address-types=InternalIP',
];
const LISTEN_FLAGS = ['--bind-address=0.0.0.0', `--advertise-address=${SERVER_ADDRESS}`];

/** A server keeps a certificate that has more names than it needs. */
const generateKeys = (data: string): Promise<unknown> =>
  clusterKeys(join(data, 'pki'), serverNames('10.0.0.1', [SERVER_ADDRESS]));

const reference: Start = async (folder, flags, resources) => {
  const data = join(folder, 'data');
  await generateKeys(data);
  const server = await startReference(data, 'certificate', 1, SERVER_PORT, [
    ...COMMON_FLAGS,
    ...LISTEN_FLAGS,
    '--endpoint-reconciler-type=lease',
    '--allow-privileged',
    '--enable-bootstrap-token-auth',
    '--enable-aggregator-routing',
    '--kubelet-client-certificate=pki/admin.crt',
    '--kubelet-client-key=pki/admin.key',
    '--proxy-client-cert-file=pki/front-proxy-client.crt',
    '--proxy-client-key-file=pki/front-proxy-client.key',
    '--requestheader-client-ca-file=pki/front-proxy-ca.crt',
    '--requestheader-username-headers=X-Remote-User',
    '--requestheader-group-headers=X-Remote-Group',
    '--requestheader-extra-headers-prefix=X-Remote-Extra-',
    ...flags,
  ]);
  resources.defer(server.stop);
  return { kubeconfig: server.kubeconfig, data };
};

async function startGunwale(
  entry: string[],
  ...[folder, flags, resources, env]: Parameters<Start>
): Promise<ControlPlane> {
  const data = join(folder, 'data');
  const args = [
    ...entry,
    `--port=${SERVER_PORT}`,
    `--data=${data}`,
    `--kubernetes-version=${RELEASE}`,
    ...COMMON_FLAGS,
    ...flags,
  ];
  const process = resources.use(new ServerProcess(args, join(folder, 'server.log'), env));
  await process.start();
  return { kubeconfig: join(data, 'kubeconfig'), data, process };
}

const local: Start = (folder, flags, resources, env) =>
  startGunwale([join(CHECKOUT, 'src/local/start.mjs'), 'start'], folder, [...LISTEN_FLAGS, ...flags], resources, env);

const edge: Start = async (folder, flags, resources, env) => {
  await generateKeys(join(folder, 'data'));
  writePrivately(join(folder, 'data/edge-root-key'), generateRootKey());
  resources.use(await forwardToLoopback());
  return startGunwale([join(CHECKOUT, 'test/edge/main.ts')], folder, flags, resources, env);
};

export const SERVERS = { reference, local, edge };

/** Starts kube-controller-manager and kube-scheduler. `flags` are for the former. */
export async function startRealControllers(
  { kubeconfig, data }: ControlPlane,
  folder: string,
  flags: readonly string[],
): Promise<Processes> {
  mkdirSync(folder);
  const processes = new Processes(folder);
  const common = [`--kubeconfig=${kubeconfig}`, '--leader-elect=false', '--secure-port=0', '--kube-api-qps=100'];
  processes.start(join(BINARIES, 'kube-scheduler'), common);
  processes.start(join(BINARIES, 'kube-controller-manager'), [
    ...common,
    '--kube-api-burst=200',
    `--root-ca-file=${data}/pki/ca.crt`,
    `--cluster-signing-cert-file=${data}/pki/ca.crt`,
    `--cluster-signing-key-file=${data}/pki/ca.key`,
    `--flex-volume-plugin-dir=${folder}/volume-plugins`,
    ...flags,
  ]);
  const api = new Api(kubeconfig);
  await processes.waitFor(() => api.get('/api/v1/namespaces/default/serviceaccounts/default'));
  return processes;
}
