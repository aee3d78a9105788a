/**
 * Seeds without trouble, each with workloads of all kinds. Then a real kube-controller-manager takes over from Gunwale's
 * controllers and hands back, which must replace no pod.
 */
import { Random } from '../../faults/random.ts';
import type { Tally } from '../../faults/tally.ts';
import { type Change, createWorkloads, randomChange, setImage } from './changes.ts';
import type { Clusters } from './clusters.ts';
import { Pair } from './pair.ts';
import { surplus } from './state.ts';

const LEASE = '/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-controller-manager';
const POOL = 'calm';

/** It stops at its first difference. */
class CalmSeed {
  readonly #seed: number;
  readonly #pair: Pair;
  readonly #tally: Tally;
  #podUids: string[] = [];
  #hasFailed = false;

  constructor(clusters: Clusters, seed: number, tally: Tally) {
    this.#seed = seed;
    this.#pair = new Pair(clusters, `${POOL}-seed-${seed}`, POOL);
    this.#tally = tally;
  }

  async start(steps: number): Promise<void> {
    const random = new Random(this.#seed);
    const changes = Array.from({ length: steps }, () => randomChange(random));
    await this.#pair.open(changes);
    await this.run(`${steps} random changes`, [createWorkloads, ...changes]);
  }

  async run(title: string, changes: readonly Change[]): Promise<void> {
    if (this.#hasFailed) return;
    for (const change of changes) {
      await this.#pair.apply(change);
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

  async #settle(): Promise<string[]> {
    const differences = await this.#pair.settle('exact');
    this.#podUids = this.#pair.sites[0].all('pod').map(({ metadata }) => metadata.uid);
    return differences;
  }

  #verify(title: string, faults: readonly string[]): void {
    this.#hasFailed = faults.length > 0;
    this.#tally.verify(`calm seed ${this.#seed}: ${title}`, faults);
    if (this.#hasFailed) for (const change of this.#pair.history) console.log(`       after: ${change}`);
  }
}

const rollOut = (image: string): Change[] =>
  (['deployment', 'statefulset', 'daemonset'] as const).map((kind) => setImage(kind, image));

export async function compareAndHandOver(
  clusters: Clusters,
  seeds: readonly number[],
  steps: number,
  tally: Tally,
): Promise<void> {
  const { sides, clock } = clusters;
  await Promise.all(sides.map(({ nodes }) => nodes.addPool(POOL)));
  const all = seeds.map((seed) => new CalmSeed(clusters, seed, tally));
  const inAll = (act: (seed: CalmSeed) => Promise<void>): Promise<unknown> => Promise.all(all.map(act));
  await inAll((seed) => seed.start(steps));

  const manager = clusters.takeOver();
  await manager.waitFor(() => sides[0].api.get(LEASE));
  // Gunwale's controllers read the lease once a second, so the last of these ticks are the manager's.
  await clock.wait(8);
  await inAll((seed) => seed.keepsPods('the handover to kube-controller-manager'));
  await inAll((seed) => seed.run('a rollout by kube-controller-manager', rollOut('theirs')));
  await manager.stop();
  await clock.wait(8);
  await inAll((seed) => seed.keepsPods('the handover from kube-controller-manager'));
  await inAll((seed) => seed.run('a rollout after both handovers', rollOut('v1')));
}
