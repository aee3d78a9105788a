// Two clusters under load share one core with busy loops, and their processes are stopped for 8 s. Each stall may cost one
// election, no request that begins after it may fail, and no acknowledged write may be lost. Needs Linux and taskset.
import { execFileSync, spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type StartedCluster, startLocalCluster } from '../support/local-cluster.ts';
import { ApiClient, type WatchEvent } from './client.ts';
import { Recorded } from './recorded.ts';
import { Tally } from './tally.ts';

const STALL_MS = 8_000;
const BUSY_LOOPS = 2;
const CLIENTS = 8;
/** Each client's rounds of a write, a list and a watch, before the first stall and after each. */
const ROUNDS = 10;
const COLLECTION = '/api/v1/namespaces/default/configmaps';

interface Stall {
  title: string;
  pids(cluster: StartedCluster, leader: number): number[];
}

const everything: Stall = {
  title: 'every process stalls',
  pids: (cluster) => [cluster.run().launcher, ...Object.values(cluster.run().processes)],
};
const runtime: Stall = { title: 'the runtime stalls', pids: (cluster) => Object.values(cluster.run().processes) };
const leaderOnly: Stall = {
  title: 'the leader stalls',
  pids: (cluster, leader) => [cluster.run().processes[`replica-${leader}`]!],
};

const tally = new Tally();
const core = /Cpus_allowed_list:\s*(\d+)/.exec(readFileSync('/proc/self/status', 'utf8'))![1]!;

async function raftState(api: ApiClient): Promise<{ term: number; leader: number }> {
  const { body } = await api.call('GET', '/metrics');
  const terms = [...body.matchAll(/^gunwale_raft_term\{.*\} (\d+)$/gm)].map(([, term]) => Number(term));
  const leader = /^gunwale_raft_is_leader\{.*replica="(\d+)".*\} 1$/m.exec(body)?.[1];
  if (terms.length === 0 || leader === undefined) throw new Error(`/metrics names no leader: ${body.slice(0, 200)}`);
  return { term: Math.max(...terms), leader: Number(leader) };
}

/** Of a new watch; a Status if that is refused. */
async function firstEvent(api: ApiClient): Promise<WatchEvent | undefined> {
  for await (const event of api.watch('/api/v1/namespaces?watch=1', new AbortController().signal)) return event;
  return undefined;
}

/** Every client writes and reads for as long as `goOn` says. Returns the failed requests. */
async function load(api: ApiClient, goOn: (round: number) => boolean): Promise<string[]> {
  const failures: string[] = [];
  const client = async (): Promise<void> => {
    for (let round = 0; goOn(round); round++) {
      const written = await api.call('POST', COLLECTION, { metadata: { generateName: 'load-' } });
      const read = await api.call('GET', `${COLLECTION}?limit=1`);
      for (const { status, body } of [written, read]) if (status >= 300) failures.push(`${status} ${body.trim()}`);
      const event = await firstEvent(api);
      if (event?.type !== 'ADDED') failures.push(`watch: ${JSON.stringify(event)}`);
    }
  };
  await Promise.all(Array.from({ length: CLIENTS }, client));
  return failures;
}

const fixedLoad = (api: ApiClient): Promise<string[]> => load(api, (round) => round < ROUNDS);

async function survive(title: string, cluster: StartedCluster, api: ApiClient, stall: Stall): Promise<void> {
  const before = await raftState(api);
  const pids = stall.pids(cluster, before.leader);
  let stalled = true;
  const during = load(api, () => stalled);
  await api.call('GET', `${COLLECTION}?limit=1`);
  for (const pid of pids) process.kill(pid, 'SIGSTOP');
  await sleep(STALL_MS);
  for (const pid of pids) process.kill(pid, 'SIGCONT');
  stalled = false;
  const [caught, later] = await Promise.all([during, fixedLoad(api)]);
  const terms = (await raftState(api)).term - before.term;
  tally.verify(`${title}: at most one election (${terms})`, terms > 1 ? [`${terms} terms`] : []);
  tally.verify(`${title}: none of the ${3 * CLIENTS * ROUNDS} requests after it fails`, later);
  tally.verify(
    `${title}: no request under way is told "no quorum" (${caught.length} failed otherwise)`,
    caught.filter((failure) => failure.includes('no quorum')),
  );
}

async function soak(layout: string, cluster: StartedCluster, stalls: readonly Stall[]): Promise<void> {
  const api = new ApiClient(cluster.run().kubeconfig);
  const recorded = new Recorded(api, join(cluster.folder, 'writes.jsonl'));
  try {
    for (const pid of everything.pids(cluster, 0)) execFileSync('taskset', ['-acp', core, String(pid)]);
    await recorded.start();
    tally.verify(`${layout}: no request fails for lack of CPU alone`, await fixedLoad(api));
    for (const stall of stalls) await survive(`${layout}, ${stall.title}`, cluster, api, stall);
    await recorded.stop();
    for (const [title, faults] of await recorded.compare()) tally.verify(`${layout}: ${title}`, faults);
  } catch (error) {
    tally.verify(`${layout}: the run itself`, [String((error as Error).stack)]);
    await recorded.stop();
  } finally {
    api.close();
    await cluster.stop();
  }
}

const start = (processes: string): Promise<StartedCluster> =>
  startLocalCluster(['--processes', processes, '--control-loops', 'none', '--etcd-compaction-interval', '1h']);

const single = await start('1');
const apart = await start('3').catch(async (error: unknown) => {
  await single.stop();
  throw error;
});
// A loop ends with this process, however that ends.
for (let i = 0; i < BUSY_LOOPS; i++)
  spawn('taskset', ['-c', core, process.execPath, '-e', `while (process.ppid === ${process.pid});`], {
    stdio: 'ignore',
  });
await Promise.all([
  soak('one process', single, [runtime, everything]),
  soak('a process per replica', apart, [leaderOnly, everything]),
]);
for (const cluster of [single, apart]) {
  if (tally.failures === 0) cluster.remove();
  else console.log(`the data is kept in ${cluster.folder}`);
}
tally.end();
