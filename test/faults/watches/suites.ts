import { LOCAL, MANAGEMENT, STORAGE } from '../../runner/areas.ts';
import { node, type Suite, suite } from '../../runner/suite.ts';

const COVERS = ['src/apiserver', ...STORAGE, ...MANAGEMENT, ...LOCAL];

const checker = (name: string, description: string, ...args: string[]): Suite =>
  suite(name, description, COVERS, node('test/faults/watches/main.ts', ...args));

/** For CI. They tolerate a busy machine. */
export const watchesShort = (): Suite[] => [
  checker('watches', 'Watches and lists show exactly the acknowledged writes, under faults'),
  checker('watches-edge', 'Watches and lists are exact under faults on the edge rig', '--target=edge'),
];

export const watchesFull = (): Suite[] => [
  checker('watches-long', 'Watches and lists are exact for ten more seeds', '--seed=2', '--seeds=10', '--writes=10'),
  checker(
    'watches-edge-long',
    'Watches and lists are exact for five more seeds on the edge rig',
    '--target=edge',
    '--seed=2',
    '--seeds=5',
    '--writes=10',
  ),
  checker('watches-sensitivity', 'The watch checker finds planted faults', '--mutations'),
  checker(
    'watches-edge-sensitivity',
    'The watch checker finds planted faults on the edge rig',
    '--target=edge',
    '--mutations',
  ),
];
