/** Servers that are clusters of a long-running Gunwale process. */
import { mkdtempSync, readFileSync, statSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Child, launchGunwale } from './child.ts';
import { KEYS, SCRATCH } from './folders.ts';
import {
  argsOf,
  type Flag,
  lastValue,
  Rejection,
  type StartServer,
  type Store,
  send,
  untilReady,
  withDefaults,
} from './server.ts';
import { serve } from './standalone.ts';

interface Deployment {
  host: string;
  child: Child;
  data: string;
  clusters(method: string, path: string, body?: unknown): Promise<string>;
}

const API_VERSION = 'tenancy.gunwale.dev/v1';
const LIMITS = ['--rate-limit=100000', '--controller-write-limit=10000000', '--allow-egress=127.0.0.0/8,localhost'];

interface Slot {
  deployment?: Promise<Deployment>;
  stores: Set<Store>;
  /** By settings. Posting a known spec saves starting the command. */
  specs: Map<string, unknown>;
}

/** A process serves its clusters on one thread, so each core gets one. */
const slots: Slot[] = Array.from({ length: availableParallelism() }, () => ({ stores: new Set(), specs: new Map() }));
const STORES_BEFORE_NEXT_SLOT = 2;

function slotOf(store: Store): Slot {
  const slot =
    slots.find(({ stores }) => stores.has(store)) ??
    slots.find(({ stores }) => stores.size < STORES_BEFORE_NEXT_SLOT) ??
    slots.reduce((least, other) => (other.stores.size < least.stores.size ? other : least));
  slot.stores.add(store);
  return slot;
}

async function startDeployment(log: string): Promise<Deployment> {
  const data = mkdtempSync(join(SCRATCH, 'deployment-'));
  const args = [
    'start',
    `--data=${data}`,
    '--replicas=1',
    `--cert-dir=${KEYS}`,
    `--token-auth-file=${KEYS}/tokens.csv`,
  ];
  const { host, child } = await serve((address) => launchGunwale([...args, ...address], log), []);
  while (child.isRunning() && !child.output().includes('Ready after')) await sleep(100);
  const [, token] = /token"?: "?([^\s"]+)/.exec(readFileSync(join(data, 'operator.kubeconfig'), 'utf8'))!;
  async function clusters(method: string, path: string, body?: unknown): Promise<string> {
    const response = await send(method, `${host}/clusters/system/apis/${API_VERSION}/clusters${path}`, body, token);
    if (response.status >= 300) throw new Error(`${method} clusters${path}: ${response.body}`);
    return response.body;
  }
  return { host, child, data, clusters };
}

/** Adds kube-apiserver's defaults, as `gunwale envtest` does. */
function clusterFlags(given: readonly Flag[]): Flag[] {
  const flags = withDefaults(
    given.filter(([name]) => name !== 'cert-dir'),
    {
      'allow-privileged': 'false',
      'enable-bootstrap-token-auth': 'false',
      'enable-aggregator-routing': 'false',
      'request-timeout': '1m',
      'control-loops': 'none',
      ...(lastValue(given, 'authorization-config') === undefined && { 'authorization-mode': 'AlwaysAllow' }),
    },
  );
  const isDecided = flags.some(([name, value]) => name === 'admission-control' || value.includes('NodeRestriction'));
  return isDecided ? flags : [...flags, ['disable-admission-plugins', 'NodeRestriction']];
}

const contentOf = (value: string): string =>
  value.startsWith('/') && statSync(value, { throwIfNoEntry: false })?.isFile() ? readFileSync(value, 'utf8') : value;

/** A server that is started again on the same store is the same cluster with new settings. */
export const startCluster: StartServer = async (given, store, log) => {
  const slot = slotOf(store);
  slot.deployment ??= startDeployment(log).then((started) => {
    void started.child.exitCode.then(() => delete slot.deployment);
    return started;
  });
  const [deployment, specs] = [await slot.deployment, slot.specs];
  const flags = clusterFlags(given);
  const settings = JSON.stringify(flags.map(([name, value]) => [name, contentOf(value)]));
  const { name } = store;
  if (store.settings === undefined && specs.has(settings)) {
    const cluster = { apiVersion: API_VERSION, kind: 'Cluster', metadata: { name }, spec: specs.get(settings) };
    await deployment.clusters('POST', '', cluster);
  } else if (store.settings !== settings) {
    const verb = store.settings === undefined ? ['create', '--no-wait'] : ['update', '--reset-settings'];
    const args = ['cluster', ...verb, name, `--data=${deployment.data}`, ...LIMITS, ...argsOf(flags)];
    const command = launchGunwale(args, log);
    if ((await command.exitCode) !== 0) {
      if (store.settings === undefined) slot.stores.delete(store);
      throw new Rejection(command.lastLine());
    }
    specs.set(settings, (JSON.parse(await deployment.clusters('GET', `/${name}`)) as { spec: unknown }).spec);
  }
  store.settings = settings;
  store.remove = () => deployment.clusters('DELETE', `/${name}`).finally(() => slot.stores.delete(store));
  const host = `${deployment.host}/clusters/${name}`;
  await untilReady(host, deployment.child);
  return { host, reconfigure: (next) => startCluster(next, store, log), stop: async () => {} };
};
