/** The suites with real nodes. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { BINARIES, referenceBinaries } from '../bench/reference.ts';
import { material, materialPath, networkNamespace, program, type Requirement } from '../runner/requirements.ts';
import { measurement, node, type Suite, vitest } from '../runner/suite.ts';
import { nodeRequirements } from './requirements.ts';

const base = {
  isolate: true,
  prepare: [node('test/node/prepare.ts')],
  requires: [...nodeRequirements, networkNamespace],
};

export function nodeShort(args: readonly string[] = []): Suite {
  return { ...base, name: 'node', command: vitest('node', ...args) };
}

const realControllers: Requirement = {
  name: `kube-controller-manager and kube-scheduler in SUITES_BIN (${BINARIES})`,
  met: () => ['kube-controller-manager', 'kube-scheduler'].every((name) => existsSync(join(BINARIES, name))),
  external: true,
};

export function copyBenchmark(args: readonly string[] = []): Suite {
  const command = node('test/bench/cp.ts', ...args);
  return {
    ...base,
    name: 'bench-cp',
    command,
    requires: [...base.requires, referenceBinaries, realControllers],
    parse: measurement,
  };
}

const PROGRAMS = [
  'e2e.test',
  'ginkgo',
  'kubectl',
  'kube-controller-manager',
  'kube-scheduler',
  'kube-apiserver',
  'etcd',
];

/** The [Serial] tests of each server run beside the others, on a cluster of their own. */
export function nodeConformance(): Suite[] {
  const common: Omit<Suite, 'name' | 'command'> = {
    isolate: true,
    requires: [...base.requires, material('suites'), program('go')],
    prepare: [['bash', materialPath('suites/build.sh'), ...PROGRAMS], node('test/node/prepare.ts', 'conformance')],
  };
  return ['reference', 'local', 'edge'].flatMap((server) => {
    const name = `node-${server}`;
    return [
      { ...common, name, command: node('test/node/conformance.ts', server) },
      {
        ...common,
        name: `${name}-serial`,
        command: node('test/node/conformance.ts', server, '--serial'),
        alongside: name,
      },
    ];
  });
}
