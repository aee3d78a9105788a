/**
 * Applies seeded random changes of workloads to Gunwale and to the reference, and compares the states in which they settle.
 * Then a real kube-controller-manager takes over from Gunwale's controllers and hands back, which must replace no pod.
 */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { Processes } from '../bench/processes.ts';
import { BINARIES, startReference } from '../bench/reference.ts';
import { Api, pause, until } from '../e2e/api.ts';
import { Random } from '../robustness/random.ts';
import { Tally } from '../robustness/tally.ts';
import { startLocalCluster } from '../support/local-cluster.ts';
import { type Change, createWorkloads, pathOf, randomChange, setImage, succeeded } from './compare/changes.ts';
import { type State, stateOf, surplus } from './compare/state.ts';

const NODES = 2;
/** Longer than the second for which a fake node runs a Job's pod, or by which the Job controller batches. */
const QUIET_MS = 2_000;
/** So long without a write, a difference is taken to be final. */
const GIVE_UP_MS = 20_000;
/** Ends the wait for controllers that never stop writing. */
const SETTLE_MS = 180_000;
const LEASE = '/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-controller-manager';
const CLIENT = ['--secure-port=0', '--kube-api-qps=300', '--kube-api-burst=600'];
const SHORT_LEASE = ['--leader-elect-lease-duration=12s', '--leader-elect-renew-deadline=10s'];

const { values } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    seeds: { type: 'string', default: '8' },
    steps: { type: 'string', default: '20' },
  },
});
const [firstSeed = 0, seeds = 0, steps = 0] = [values.seed, values.seeds, values.steps].map(Number);
if (![firstSeed, seeds, steps].every((value) => Number.isInteger(value) && value > 0)) {
  console.error('--seed, --seeds and --steps take whole numbers above 0.');
  process.exit(2);
}

const tally = new Tally();
const folder = mkdtempSync(join(tmpdir(), 'gunwale-workloads-'));
const running: { stop(): Promise<unknown> }[] = [];

function launch(title: string, program: string, kubeconfig: string, args: string[]): Processes {
  mkdirSync(join(folder, title), { recursive: true });
  const processes = new Processes(join(folder, title));
  processes.start(join(BINARIES, program), [`--kubeconfig=${kubeconfig}`, ...args]);
  running.push(processes);
  return processes;
}

/** The changes of one seed, in a namespace of its own in both clusters. It stops at its first difference. */
class Sequence {
  readonly #name: string;
  readonly #random: Random;
  readonly #apis: readonly [ours: Api, theirs: Api];
  readonly #history: string[] = [];
  #podUids: string[] = [];
  #hasFailed = false;

  constructor(seed: number, apis: readonly [Api, Api]) {
    this.#name = `seed-${seed}`;
    this.#random = new Random(seed);
    this.#apis = apis;
  }

  async start(): Promise<void> {
    for (const api of this.#apis) {
      const path = await api.namespace(this.#name);
      await until(async () => (await api.get(`${path}/serviceaccounts/default`)).code === 200, 'a service account');
    }
    const changes = Array.from({ length: steps }, () => randomChange(this.#random));
    await this.run(`${steps} random changes`, [createWorkloads, ...changes]);
  }

  async run(title: string, changes: readonly Change[]): Promise<void> {
    if (this.#hasFailed) return;
    for (const change of changes) {
      this.#history.push(change.title);
      await Promise.all(this.#apis.map((api) => change.apply(api, this.#name)));
      const faults = await this.#settle();
      if (faults.length > 0) return this.#verify(title, faults);
    }
    this.#verify(title, []);
  }

  async keepsPods(title: string): Promise<void> {
    if (this.#hasFailed) return;
    const before = this.#podUids;
    const faults = await this.#settle();
    const replaced = surplus(before, this.#podUids).map((uid) => `pod ${uid} is gone`);
    this.#verify(`${title} keeps all ${before.length} pods`, [...faults, ...replaced]);
  }

  #verify(title: string, faults: readonly string[]): void {
    this.#hasFailed = faults.length > 0;
    tally.verify(`${this.#name}: ${title}`, faults);
    if (this.#hasFailed) for (const change of this.#history) console.log(`       after: ${change}`);
  }

  /** Returns the differences that remain. */
  async #settle(): Promise<string[]> {
    let [version, lastWrite] = ['', Date.now()];
    for (const deadline = Date.now() + SETTLE_MS; Date.now() < deadline; await pause(QUIET_MS / 2)) {
      const asked = Date.now();
      const [ours, theirs] = (await Promise.all(this.#apis.map((api) => stateOf(api, this.#name)))) as [State, State];
      if (version !== `${ours.version} ${theirs.version}`)
        [version, lastWrite] = [`${ours.version} ${theirs.version}`, Date.now()];
      const differences = [
        ...surplus(ours.lines, theirs.lines).map((line) => `only here: ${line}`),
        ...surplus(theirs.lines, ours.lines).map((line) => `reference: ${line}`),
      ];
      this.#podUids = ours.podUids;
      if (asked - lastWrite >= (differences.length > 0 ? GIVE_UP_MS : QUIET_MS)) return differences;
    }
    return ['the controllers do not stop writing'];
  }
}

/** Waits until the controllers in charge have rolled out a new Deployment. */
async function probe(api: Api, name: string): Promise<void> {
  const path = pathOf('deployment', 'default');
  const template = { metadata: { labels: { name } }, spec: { containers: [{ name, image: name }] } };
  await succeeded(api.post(path, { metadata: { name }, spec: { selector: { matchLabels: { name } }, template } }));
  await until(async () => (await api.get(`${path}/${name}`)).json.status.readyReplicas === 1, `the Deployment ${name}`);
}

const rollOut = (image: string): Change[] =>
  (['deployment', 'statefulset', 'daemonset'] as const).map((kind) => setImage(kind, image));

async function compare(): Promise<void> {
  mkdirSync(join(folder, 'gunwale'));
  const cluster = await startLocalCluster(['--workload-controllers'], join(folder, 'gunwale'));
  running.push(cluster);
  const reference = await startReference(join(folder, 'reference'));
  running.push(reference);
  const { kubeconfig } = cluster.run();
  launch('reference', 'kube-controller-manager', reference.kubeconfig, [...CLIENT, '--leader-elect=false']);
  launch('reference', 'kube-scheduler', reference.kubeconfig, [...CLIENT, '--leader-elect=false']);
  launch('reference', 'fakenodes', reference.kubeconfig, [`--nodes=${NODES}`]);
  launch('gunwale', 'fakenodes', kubeconfig, [`--nodes=${NODES}`]);
  const apis = [new Api(kubeconfig), new Api(reference.kubeconfig)] as const;
  const [ours] = apis;
  await Promise.all(apis.map((api) => probe(api, 'start')));
  const sequences = Array.from({ length: seeds }, (_, i) => new Sequence(firstSeed + i, apis));
  const inAll = (act: (sequence: Sequence) => Promise<void>): Promise<unknown> => Promise.all(sequences.map(act));
  await inAll((sequence) => sequence.start());

  const manager = launch('gunwale', 'kube-controller-manager', kubeconfig, [...CLIENT, ...SHORT_LEASE]);
  await manager.waitFor(() => ours.get(LEASE));
  // Gunwale's controllers read the lease once a second.
  await pause(QUIET_MS);
  await probe(ours, 'taken-over');
  await inAll((sequence) => sequence.keepsPods('the handover to kube-controller-manager'));
  await inAll((sequence) => sequence.run('a rollout by kube-controller-manager', rollOut('theirs')));
  await manager.stop();
  await probe(ours, 'handed-back');
  await inAll((sequence) => sequence.keepsPods('the handover from kube-controller-manager'));
  await inAll((sequence) => sequence.run('a rollout after both handovers', rollOut('v1')));
}

await compare().catch((error: Error) => tally.verify('the run itself', [String(error.stack)]));
await Promise.all(running.map((one) => one.stop()));
if (tally.failures === 0) rmSync(folder, { recursive: true });
else console.log(`the data and logs are kept in ${folder}`);
tally.end();
