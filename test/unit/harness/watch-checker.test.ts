import { expect, it, vi } from 'vitest';
import { memoryTarget } from '../../faults/watches/memory.ts';
import { checkWatches } from '../../faults/watches/scenario.ts';

vi.stubGlobal('IdentityTransformStream', TransformStream);

it('finds every watch and list in agreement with the writes', async () => {
  const target = await memoryTarget({ kubernetesVersion: '1.37' });
  const seed = Number(process.env.PROPERTY_SEED ?? 1);
  const { violations, shortfalls } = await checkWatches(target, seed, {
    writes: 2,
    lists: 12,
    roundMs: 100,
    largeBytes: 1_000,
  });
  await target.stop();
  expect(violations.slice(0, 5)).toEqual([]);
  expect(shortfalls).toEqual([]);
});
