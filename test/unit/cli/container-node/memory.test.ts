import { expect, test } from 'vitest';
import { memorySettings } from '../../../../src/cli/container-node/memory.ts';

const MEBIBYTE = 1 << 20;
const MACHINE = 8192 * MEBIBYTE;

// test/containers/features.slow.ts fills nodes of these sizes.
test.for([
  [512, 176, 10],
  [800, 416, 16],
  [2048, 1456, 42],
  [Infinity, 7056, 110],
  [16_384, 7056, 110],
])('a node of %d MiB limits its pods together to %d MiB, and takes %d', ([size, limit, pods]) => {
  const { kubeReserved, systemReserved, maxPods } = memorySettings(size! * MEBIBYTE, MACHINE);
  expect([(MACHINE - Number(kubeReserved.memory) - Number(systemReserved.memory)) / MEBIBYTE, maxPods]).toEqual([
    limit,
    pods,
  ]);
});
