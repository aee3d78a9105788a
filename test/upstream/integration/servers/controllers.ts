/** Starts and stops a server's controllers where a test would start and stop upstream's. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { kubeconfig } from '../../../../src/local/kubeconfig/kubeconfig.ts';
import type { Settings } from '../packages.ts';
import { type Child, launchReference } from './child.ts';
import { argsOf, type Flag, send, TOKEN } from './server.ts';

export type Lease = 'kube-controller-manager' | 'kube-scheduler';
type BuiltIn = NonNullable<Settings['builtIn']>;

export interface Controllers {
  start(lease: Lease): Promise<unknown>;
  stop(lease: Lease): Promise<unknown>;
}

const LEASES = '/apis/coordination.k8s.io/v1/namespaces/kube-system/leases';

/** kube-controller-manager's names, where they are not the loop's name with `-controller`. */
const UPSTREAM_NAMES: Partial<Record<BuiltIn[number], string>> = {
  podgc: 'podgc',
  'resource-claim': 'resourceclaim-controller',
  workloads:
    'deployment,replicaset,replicationcontroller,statefulset,daemonset,job,cronjob,ttl-after-finished,disruption,' +
    'endpoint,endpointslice,endpointslicemirroring,nodelifecycle,taint-eviction-controller,persistentvolume-binder,' +
    'device-taint-eviction-controller',
};

const hasWorkloads = (builtIn: BuiltIn): boolean => builtIn.includes('workloads') || builtIn.includes('scheduler');

export const isReplaced = (lease: Lease, builtIn: BuiltIn): boolean =>
  builtIn.some((name) => (name === 'scheduler') === (lease === 'kube-scheduler'));

export function controllerFlags(builtIn: BuiltIn): Flag[] {
  const loops = builtIn.filter((name) => name !== 'workloads' && name !== 'scheduler');
  return Object.entries({
    ...(loops.length > 0 && { 'control-loops': loops.join() }),
    // The nodes of tests send no heartbeats.
    ...(hasWorkloads(builtIn) && {
      'workload-controllers': 'true',
      'node-monitor-grace-period': '1h',
      'allocate-node-cidrs': 'false',
    }),
  });
}

/** Gunwale's workload controllers stand down while their lease is held. Its other loops always run. */
export async function builtInControllers(host: string, builtIn: BuiltIn): Promise<Controllers> {
  async function change(method: string, path: string, body?: unknown): Promise<void> {
    if (!hasWorkloads(builtIn)) return;
    const response = await send(method, host + LEASES + path, body);
    // The lease of a restarted server is already there.
    if (response.status >= 300 && response.status !== 409) throw new Error(`${method} lease: ${response.body}`);
  }
  function hold(name: Lease): Promise<void> {
    const renewTime = new Date().toISOString().replace('Z', '000Z');
    const spec = { holderIdentity: 'integration', leaseDurationSeconds: 3600, renewTime };
    return change('POST', '', { metadata: { name }, spec });
  }
  await Promise.all([hold('kube-controller-manager'), hold('kube-scheduler')]);
  return { start: (lease) => change('DELETE', `/${lease}`), stop: hold };
}

/** The real programs. Each starts with the server's current gates, which a test may have switched. */
export function referenceControllers(
  server: { host: string; folder: string; flags(): readonly Flag[]; log: string },
  builtIn: BuiltIn,
): Controllers {
  const file = join(server.folder, 'controllers.kubeconfig');
  const ca = readFileSync(join(server.folder, 'apiserver.crt'), 'utf8');
  writeFileSync(file, kubeconfig(server.host, ca, { token: TOKEN }));
  const common = (): string[] => [
    ...[`--kubeconfig=${file}`, '--leader-elect=false', '--secure-port=0'],
    ...['--kube-api-qps=1000', '--kube-api-burst=1000'],
    ...argsOf(server.flags().filter(([name]) => name === 'feature-gates' || name === 'emulated-version')),
  ];
  const names = builtIn
    .filter((name) => name !== 'scheduler')
    .map((name) => UPSTREAM_NAMES[name] ?? `${name}-controller`);
  const own = {
    'kube-scheduler': [],
    'kube-controller-manager': [
      `--controllers=${names}`,
      `--service-account-private-key-file=${server.folder}/sa.key`,
      ...['--node-monitor-grace-period=1h', '--node-startup-grace-period=1h'],
    ],
  };
  const children = new Map<Lease, Child>();
  return {
    start: async (lease) => children.set(lease, launchReference(lease, [...common(), ...own[lease]], server.log)),
    stop: async (lease) => children.get(lease)?.stop('SIGKILL'),
  };
}
