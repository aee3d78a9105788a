/** A cluster on the edge rig with three container nodes of a real node host. test/bench/README.md has the method. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { BUSYBOX_ARCHIVE } from '../containers/node-image.ts';
import { podman, withPodman } from '../containers/podman.ts';
import { findHelm } from '../edge/acceptance/helm.ts';
import { type Rig, startRig } from '../edge/rig/rig.ts';
import { type Measured, measureLoad, type PerMinute } from '../edge/rig/support/billing.ts';
import { createCluster, type RigCluster } from '../edge/rig/support/tenants.ts';
import { GUNWALE } from '../node/join.ts';
import { eventually, run } from '../node/run.ts';
import { kubectlProgram } from '../node/testbed.ts';
import { CHECKOUT } from '../runner/execute.ts';

const NAME = 'previews';
const NODES = 3;
const CHART = join(CHECKOUT, 'docs/examples/chart');
const PREVIEWS_A_DAY = 50;
const MEASURED_PREVIEWS = 3;
/** A preview is used for this long: its log is followed, a shell is open, and it has visits. */
const USE_SECONDS = 60;
const VISITS = 200;
const MINUTES_PER_DAY = 1_440;

interface Bench {
  rig: Rig;
  cluster: RigCluster;
  /** Has the cluster's kubeconfig. */
  env: NodeJS.ProcessEnv;
}

async function withNodes(historySeconds: number, act: (bench: Bench) => Promise<void>): Promise<Measured> {
  await using resources = new AsyncDisposableStack();
  const rig = resources.adopt(await startRig({ ingressDomain: 'ingress.localhost' }), (started) => started.stop());
  const history = { compactionIntervalSeconds: historySeconds, eventTTLSeconds: historySeconds };
  const cluster = await createCluster(rig, NAME, { settings: { ...history, ingress: 'public' } });
  const gunwale = (...args: string[]): Promise<string> =>
    run([...GUNWALE, ...args], { env: { ...withPodman(), GUNWALE_KUBECONFIG: rig.operatorKubeconfig } });
  const [hostFile, adminFile] = [join(rig.data, 'host.kubeconfig'), join(rig.data, 'admin.kubeconfig')];
  writeFileSync(hostFile, await gunwale('node', 'host-kubeconfig', 'bench', `--cluster=${NAME}`), { mode: 0o600 });
  writeFileSync(adminFile, await gunwale('cluster', 'kubeconfig', NAME), { mode: 0o600 });
  const flags = [`--kubeconfig=${hostFile}`, `--state-dir=${rig.data}`, `--max-nodes=${NODES}`, '--memory=6Gi'];
  const host = spawn(GUNWALE[0], [GUNWALE[1]!, 'node', 'host', ...flags], {
    env: { ...process.env, ...withPodman() },
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  const closed = once(host, 'close');
  const stopHost = async (): Promise<void> => {
    host.kill();
    await closed;
  };
  resources.defer(() => removeVolumes(cluster.uid));
  resources.defer(stopHost);
  await gunwale('cluster', 'update', NAME, `--nodes=${NODES}`);
  await gunwale('image', 'load', BUSYBOX_ARCHIVE, `--cluster=${NAME}`);
  const env = { KUBECONFIG: adminFile, KUBECACHEDIR: `${adminFile}.cache` };
  return await measureLoad(rig, {
    cluster,
    writes: async () => (await rig.replicaStatus(1, cluster.uid)).scalars.revision,
    check() {
      if (host.exitCode !== null) throw new Error(`The node host has ended with ${host.exitCode}.`);
    },
    run: () => act({ rig, cluster, env }),
    stop: stopHost,
  });
}

/** A host keeps them for its next start. */
async function removeVolumes(uid: string): Promise<void> {
  const own = (await podman('volume', 'ls', '--quiet')).split('\n').filter((name) => name.includes(uid));
  if (own.length > 0) await podman('volume', 'rm', '--force', ...own);
}

async function preview({ rig, cluster, env }: Bench, namespace: string): Promise<void> {
  const kubectl = (...args: string[]): Promise<string> => run([kubectlProgram(), '-n', namespace, ...args], { env });
  const deploy = (message: string): Promise<string> => {
    const flags = ['--install', '--create-namespace', '--wait', `--set=ingress.className=gunwale,message=${message}`];
    return run([findHelm()!, 'upgrade', 'web', CHART, '-n', namespace, ...flags], { env });
  };
  await deploy('first');
  await deploy('second');
  const host = await eventually('an address', async () => {
    const path = `/apis/networking.k8s.io/v1/namespaces/${namespace}/ingresses/web`;
    const { status } = await cluster.json<{ status: { loadBalancer: { ingress?: { hostname: string }[] } } }>(path);
    return status.loadBalancer.ingress?.[0]?.hostname ?? false;
  });
  const visit = async (): Promise<boolean> => (await (await rig.fetch('/', { host })).text()).includes('second');
  await eventually('the page', visit);
  // The pods of the first version must not be chosen for the log and the shell.
  await eventually('two pods', async () => (await kubectl('get', 'pods', '-o=name')).trim().split('\n').length === 2);
  const browse = async (): Promise<void> => {
    for (let i = 0; i < VISITS; i++) {
      const [isServed] = await Promise.all([visit(), sleep((USE_SECONDS * 1000) / VISITS)]);
      if (!isServed) throw new Error(`A visit of ${host} has failed.`);
    }
  };
  await Promise.all([
    // It ends with its pod.
    kubectl('logs', '--follow', 'deployment/web'),
    Promise.all([browse(), kubectl('exec', 'deployment/web', '--', 'sleep', String(USE_SECONDS))]).then(() =>
      kubectl('delete', 'namespace', namespace),
    ),
  ]);
}

export const measureIdleNodes = (historySeconds: number, seconds: number): Promise<Measured> =>
  withNodes(historySeconds, () => sleep(seconds * 1000));

/** One after the other, without a pause. */
export const measurePreviews = (historySeconds: number): Promise<Measured> =>
  withNodes(historySeconds, async (bench) => {
    for (let i = 0; i < MEASURED_PREVIEWS; i++) await preview(bench, `preview-${i}`);
  });

/** The average minute of a day in which the cluster is idle between its previews. */
export function dayOfPreviews(idle: Measured, previews: Measured): PerMinute {
  const share = (PREVIEWS_A_DAY * previews.minutes) / MEASURED_PREVIEWS / MINUTES_PER_DAY;
  const mean = (count: (counts: PerMinute) => number): number => share * count(previews) + (1 - share) * count(idle);
  return {
    writes: mean(({ writes }) => writes),
    workerRequests: mean(({ workerRequests }) => workerRequests),
    billedRequests: mean(({ billedRequests }) => billedRequests),
    rowsWritten: mean(({ rowsWritten }) => rowsWritten),
    rowsRead: mean(({ rowsRead }) => rowsRead),
    activeSeconds: mean(({ activeSeconds }) => activeSeconds),
    ofReplicas: {
      rowsWritten: mean(({ ofReplicas }) => ofReplicas.rowsWritten),
      activeSeconds: mean(({ ofReplicas }) => ofReplicas.activeSeconds),
    },
    workerCpuMs: mean(({ workerCpuMs }) => workerCpuMs),
    logBytes: mean(({ logBytes }) => logBytes),
    storedBytes: previews.storedBytes,
  };
}
