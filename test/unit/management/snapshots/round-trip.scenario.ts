import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { FIXTURES } from '../../../faults/growth/seeds.ts';
import { memoryDeployment } from '../../../support/memory-deployment.ts';
import { TestCluster } from '../../../support/snapshots.ts';
import { collectionsOf, perform, readSeeds, writes } from './random-writes.ts';
import { unreadable } from './readable.ts';

const seed = Number(process.env.PROPERTY_SEED ?? 1);
/** Writes in all. A restore takes as long as a hundred of them, so they share one. */
const total = Number(process.env.PROPERTY_RUNS ?? 1000);
const PER_RESTORE = 500;

it('restores whatever the server has accepted', { timeout: 60_000 + 100 * total }, async () => {
  const [deployment, kinds] = [await memoryDeployment(), await readSeeds()];
  const accepted = { kinds: new Set<string>(), verbs: new Set<string>(), writes: 0 };
  const batches = fc.array(writes, { minLength: PER_RESTORE, maxLength: PER_RESTORE });
  const property = fc.property(batches, async (batch) => {
    const cluster = await TestCluster.create(deployment);
    for (const [path, object] of FIXTURES) await cluster.api(path, object);
    for (const [i, write] of batch.entries()) {
      const kind = await perform(cluster.tenant.api, kinds, write, `w${i}`);
      if (kind === undefined) continue;
      accepted.kinds.add(kind);
      accepted.verbs.add(write.verb);
      accepted.writes++;
    }
    const before = await cluster.records();
    await cluster.restore(await cluster.save());
    const after = await cluster.records();
    for (const key of Object.keys({ ...before, ...after })) expect(after[key], key).toBe(before[key]);
    expect(await unreadable(cluster, collectionsOf(kinds))).toEqual([]);
  });
  await fc.assert(property, {
    seed,
    numRuns: Math.ceil(total / PER_RESTORE),
    endOnFailure: true,
    // The default report would print the whole batch.
    noDefaultPlugins: true,
    plugins: [
      () => ({
        onAllRunsComplete({ failed, errorInstance }) {
          if (failed) throw errorInstance;
        },
      }),
    ],
  });
  expect(accepted.writes).toBeGreaterThan(total / 4);
  expect(accepted.kinds.size).toBeGreaterThan(30);
  expect(accepted.verbs.size).toBeGreaterThan(7);
});
