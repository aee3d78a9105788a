/**
 * A user races random writes of pods and claims against each other, the scheduler and the recount. The devices that
 * exist must stay within the quota. `PROPERTY_SEED` and `PROPERTY_RUNS` search further.
 */
import { setImmediate } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import { unlessMissing } from '../../../src/controllers/runtime/connection.ts';
import { sum } from '../../../src/util/counts.ts';
import type { Tree } from '../../e2e/api.ts';
import { seededRandom } from '../../support/seeded-random.ts';
import { Editor, GATED, GPU, implicit, markedFor, type Result, UNMARK } from './device-quota-support.ts';
import { NOW, PODS } from './objects.ts';
import { CLAIMS, devicesIn, using } from './workloads/device-support.ts';
import { HOST } from './workloads/scheduler-support.ts';
import { items } from './workloads/support.ts';

const FIRST_SEED = Number(process.env.PROPERTY_SEED ?? 1);
const SEEDS = Array.from({ length: Number(process.env.PROPERTY_RUNS ?? 4) }, (_, i) => FIRST_SEED + i);
const ROUNDS = 12;
const LIMIT = 3;
const FINISHED = { status: { phase: 'Succeeded' } };

/** Delays each storage call by some turns, so that the calls of concurrent requests interleave. */
function shuffleCalls({ cluster: { keyspace } }: Editor, random: () => number): Disposable {
  const spies = (['get', 'list', 'propose'] as const).map((method) => {
    const call = keyspace[method].bind(keyspace) as (...args: unknown[]) => Promise<never>;
    return vi.spyOn(keyspace, method).mockImplementation(async (...args: unknown[]) => {
      for (let turns = Math.floor(random() ** 2 * 4); turns > 0; turns--) await setImmediate();
      return call(...args);
    });
  });
  return {
    [Symbol.dispose]: () => {
      for (const spy of spies) spy.mockRestore();
    },
  };
}

/** Each call of the result makes one write. Those of one kind meet the same pod and claim, under several names. */
function randomKind(ann: Editor, random: () => number, resource: string, pods: Tree[], claims: Tree[]) {
  const pick = <T>(all: readonly T[]): T => all[Math.floor(random() * all.length)]!;
  const nameIn = (all: Tree[]): string => pick(all)?.metadata.name ?? 'missing';
  const owners = pods.filter(({ spec }) => spec.containers[0].resources.limits);
  const marked = owners.length > 0 ? markedFor(pick(owners)) : {};
  const [pod, claim, count] = [`${PODS}/${nameIn(pods)}`, `${CLAIMS}/${nameIn(claims)}`, pick([1, 2, 2])];
  const places = [GATED, GATED, { nodeName: 'plugin' }, { nodeSelector: { [HOST]: pick(['dra', 'plugin']) } }];
  const own = pick([{}, {}, using(nameIn(claims))]);
  const newPod = () => ann.pod(pick([...'pqr']), { [resource]: count }, { ...pick(places), ...own });
  const newClaim = () => ann.claim(pick([...'abcdefgh']), count, marked, pick(['gpu', 'gpu', 'gpu', 'nic']));
  const finish = () => unlessMissing(ann.cluster.api.mergePatch(`${pod}/status`, FINISHED)).then(() => undefined);
  return pick<() => Promise<Result | undefined>>([
    ...[newPod, newPod, newClaim, newClaim, newClaim, newClaim, newClaim, finish],
    () => ann.claim(pick([...'abcdefgh']), count),
    () => ann.pod(pick([...'stuv']), {}, using(nameIn(claims))),
    () => ann.pod(pick([...'stuv']), {}, using(nameIn(claims))),
    () => ann.call('PATCH', pod, { spec: { schedulingGates: null } }),
    () => ann.call('PATCH', claim, { metadata: marked }),
    () => ann.call('PATCH', claim, pick([UNMARK, { metadata: { ownerReferences: null } }])),
    () => ann.call('PATCH', claim, { metadata: { finalizers: pick([null, ['example.com/keep']]) } }),
    () => ann.call('DELETE', pod, { ...NOW, propagationPolicy: pick(['Background', 'Orphan']) }),
    () => ann.call('DELETE', claim),
  ]);
}

/** The GPUs that claims ask for, and those that are allocated or given out by the device plugin. */
function countGpus(pods: Tree[], claims: Tree[]): { requested: number; held: number } {
  const requestsOf = ({ spec }: Tree): Tree[] => spec.devices.requests.map(({ exactly }: Tree) => exactly);
  const ofGpus = claims.filter((claim) => requestsOf(claim)[0].deviceClassName === 'gpu');
  const fromPlugin = pods
    .filter(
      ({ metadata, spec, status }) =>
        spec.nodeName === 'plugin' && status.phase !== 'Succeeded' && !metadata.deletionTimestamp,
    )
    .map(({ spec }) => Number(spec.containers[0].resources.limits?.[GPU] ?? 0));
  return {
    requested: sum(ofGpus.flatMap(requestsOf).map(({ count }) => count)),
    held: ofGpus.flatMap(devicesIn).length + sum(fromPlugin),
  };
}

test('random concurrent writes never get more devices than the quota has', async () => {
  const seen = { full: 0, held: 0, rejected: 0 };
  for (const seed of SEEDS) {
    const [random, resource] = [seededRandom(seed), seed % 2 === 1 ? GPU : implicit('gpu')];
    const ann = await Editor.under({ [resource]: LIMIT });
    const first = await ann.pod('p', { [resource]: random() < 0.5 ? LIMIT : LIMIT - 1 });
    let [pods, claims]: Tree[][] = [[first.body], []];
    for (let round = 0; round < ROUNDS; round++) {
      {
        using _ = shuffleCalls(ann, seededRandom(random() * 2 ** 32));
        const kinds = Array.from({ length: 3 }, () => randomKind(ann, random, resource, pods!, claims!));
        const writes = kinds.flatMap((write) => Array.from({ length: 1 + Math.floor(random() * 3) }, write));
        const [results] = await Promise.all([Promise.all(writes), random() < 0.7 && ann.cluster.settle()]);
        expect(results.filter((result) => result && result.status >= 500)).toEqual([]);
        seen.rejected += results.filter((result) => result?.body.message?.includes('exceeded quota')).length;
      }
      [pods, claims] = [await items(ann.cluster, PODS), await items(ann.cluster, CLAIMS)];
      const { requested, held } = countGpus(pods!, claims!);
      const bound = Math.min(LIMIT, await ann.used(resource));
      expect(Math.max(requested, held), `seed ${seed}, round ${round}`).toBeLessThanOrEqual(bound);
      seen.full += Number(requested === LIMIT);
      seen.held += Number(held > 0);
    }
  }
  for (const [state, count] of Object.entries(seen)) expect(count, state).toBeGreaterThan(0);
});
