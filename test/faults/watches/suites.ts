import { node, type Suite } from '../../runner/suite.ts';

const checker = (name: string, ...args: string[]): Suite => ({
  name,
  command: node('test/faults/watches/main.ts', ...args),
  isolate: true,
});

/** For CI. They tolerate a busy machine. */
export const watchesShort = (): Suite[] => [checker('watches'), checker('watches-edge', '--target=edge')];

export const watchesFull = (): Suite[] => [
  checker('watches-long', '--seed=2', '--seeds=10', '--writes=10'),
  checker('watches-edge-long', '--target=edge', '--seed=2', '--seeds=5', '--writes=10'),
  checker('watches-sensitivity', '--mutations'),
  checker('watches-edge-sensitivity', '--target=edge', '--mutations'),
];
