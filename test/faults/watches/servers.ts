/** The local server and the edge rig as targets. To add a fault, add an entry to a target's `faults`. */
import { readFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { setTimeout as sleep } from 'node:timers/promises';
import { WebSocket } from 'ws';
import { replicaName } from '../../../src/protocol/groups/address.ts';
import { SHARED_WATCHES } from '../../../src/protocol/wire/watch-streams.ts';
import { buildBundle } from '../../edge/rig/bundle.ts';
import { fetchThrough } from '../../edge/rig/platform/client.ts';
import { startRig } from '../../edge/rig/rig.ts';
import { startLocalCluster } from '../../support/local-cluster.ts';
import { type ReplicaStatus, replicaStatus } from '../../support/replica-status.ts';
import { PATIENCE_MS, RETRY_MS, type Target } from './target.ts';

const REPLICAS = [1, 2, 3];
/** The first that compresses initial events. */
const RELEASE = '1.37';
const HISTORY_SECONDS = 24 * 3600;
/** Time for the watchers to return after a deploy. */
const JOIN_MS = 2_000;
const BREAK_MS = 500;

/** The kubeconfigs that Gunwale writes are JSON. `close` also breaks the open connections. */
function clientOf(kubeconfig: string): Pick<Target, 'fetch' | 'socket' | 'pause'> & { close(): void } {
  const { clusters, users } = JSON.parse(readFileSync(kubeconfig, 'utf8'));
  const [{ cluster }, { user }] = [clusters[0], users[0]];
  const decode = (text?: string) => (text === undefined ? undefined : Buffer.from(text, 'base64'));
  const tls = {
    ca: decode(cluster['certificate-authority-data']),
    cert: decode(user['client-certificate-data']),
    key: decode(user['client-key-data']),
  };
  const agent = new Agent({ ...tls, keepAlive: true });
  const credentials = user.token && { authorization: `Bearer ${user.token}` };
  return {
    fetch: (path, options) => fetchThrough(agent, cluster.server + path, { ...options, token: user.token }),
    socket: (path, headers) =>
      new WebSocket(cluster.server + path, { ...tls, headers: { ...headers, ...credentials } }),
    pause: (ms) => sleep(ms),
    close: () => agent.destroy(),
  };
}

async function until<T>(what: string, find: () => Promise<T | undefined>): Promise<T> {
  for (const deadline = Date.now() + PATIENCE_MS; Date.now() < deadline; await sleep(RETRY_MS)) {
    const found = await find().catch(() => undefined);
    if (found !== undefined) return found;
  }
  throw new Error(`Gave up waiting for ${what}.`);
}

function replicaIn(role: 'leader' | 'follower', statusOf: (id: number) => Promise<ReplicaStatus>): Promise<number> {
  return until(
    `a ${role}`,
    async () => (await Promise.all(REPLICAS.map(statusOf))).find((each) => each.role === role)?.id,
  );
}

/** `project` is the checkout to run, by default this one. */
export async function localTarget(project?: string): Promise<Target> {
  const flags = ['--processes=3', '--control-loops=none', `--kubernetes-version=${RELEASE}`];
  const cluster = await startLocalCluster(
    [...flags, `--etcd-compaction-interval=${HISTORY_SECONDS}s`],
    undefined,
    project,
  );
  const client = clientOf(cluster.run().kubeconfig);
  const kill = async (role: string): Promise<void> => {
    const pid = await until(role, async () => cluster.run().processes[role]);
    process.kill(pid, 'SIGKILL');
    await until(`a new ${role}`, async () => ![pid, undefined].includes(cluster.run().processes[role]) || undefined);
  };
  const killReplica = async (role: 'leader' | 'follower') =>
    kill(`replica-${await replicaIn(role, (id) => replicaStatus(cluster, id))}`);
  return {
    ...client,
    faults: {
      'a follower is killed': () => killReplica('follower'),
      'the leader is killed': () => killReplica('leader'),
      'the API is killed': () => kill('api'),
      'all connections break': async () => client.close(),
    },
    async stop() {
      client.close();
      await cluster.stop();
      cluster.remove();
    },
  };
}

export async function edgeTarget(project?: string): Promise<Target> {
  const settings = { controlLoops: 'none', kubernetesVersion: RELEASE, compactionIntervalSeconds: HISTORY_SECONDS };
  const versions = project === undefined ? undefined : { current: await buildBundle(project) };
  const rig = await startRig({ rtt: 10, settings, ...(versions && { versions }) });
  const client = clientOf(rig.kubeconfig);
  const restart = async (role: 'leader' | 'follower') =>
    rig.restart(replicaName('default', 'main', await replicaIn(role, (id) => rig.replicaStatus(id))));
  let held: Promise<unknown> | undefined;
  const dials = async () => (await rig.trace({ kind: 'upgrade', operation: SHARED_WATCHES })).length;
  /** New isolates get a watch of their own before the checker's return. Those own the sockets, and then leave. */
  const endOwners = async (): Promise<void> => {
    const open = (isolate: number) => rig.fetch('/api/v1/nodes?watch=1', { isolate });
    const owners = rig.redeploy().then(() => Promise.all([0, 1, 2].map(open)));
    held = owners;
    await owners;
    await sleep(JOIN_MS);
    const before = await dials();
    for (const { body } of await owners) await body!.cancel();
    await until('a socket to be replaced', async () => (await dials()) > before || undefined);
  };
  const breakSockets = async (): Promise<void> => {
    await rig.configure({ faults: [{ kind: 'retryable', from: '^worker' }] });
    await sleep(BREAK_MS);
    await rig.configure({ faults: [] });
  };
  return {
    ...client,
    fetch: (path, options) => Promise.resolve(held).then(() => client.fetch(path, options)),
    faults: {
      'the requests that own the sockets end': endOwners,
      'the sockets break': breakSockets,
      'a follower restarts': () => restart('follower'),
      'the leader restarts': () => restart('leader'),
      'a deploy replaces all isolates': () => rig.redeploy(),
    },
    async stop() {
      client.close();
      await rig.stop();
    },
  };
}
