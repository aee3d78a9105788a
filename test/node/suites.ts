/** The suites with real nodes. */

import { availableParallelism } from 'node:os';
import { helmSource } from '../edge/acceptance/helm.ts';
import { API, CONTROLLERS, LOCAL, MANUAL, NODES, WORKER } from '../runner/areas.ts';
import { chromium } from '../runner/chromium.ts';
import { networkNamespace, program } from '../runner/requirements.ts';
import { measurement, node, type Suite, vitest } from '../runner/suite.ts';
import { testFiles } from '../runner/test-files.ts';
import { buildPrograms, downloadSource } from '../upstream/programs.ts';
import { nodeRequirements } from './requirements.ts';

const base = {
  isolate: true,
  // The upper layer of an overlay needs a disk.
  inMemory: false,
  prepare: [node('test/node/prepare.ts')],
  requires: [...nodeRequirements, networkNamespace],
};

export function nodeShort(args: readonly string[] = []): Suite {
  return {
    ...base,
    name: 'node',
    description: 'A real kubelet joins through the agent, and runs pods',
    covers: [...NODES, ...LOCAL, ...CONTROLLERS],
    command: vitest('node', 'test/node/agent.slow.ts', ...args),
  };
}

/** The commands of docs/ingress.md. */
export const ingressOnNodes = (): Suite => ({
  ...base,
  name: 'node-ingress',
  description: "The manual's commands for Ingress reach pods on real nodes",
  covers: [...NODES, ...MANUAL, 'src/deployment'],
  command: vitest('node', 'test/node/ingress.slow.ts'),
  requires: [...base.requires, chromium, helmSource],
  prepare: [...base.prepare, node('test/edge/acceptance/install-helm.ts')],
});

/** Simulated nodes against the kubelet of the reference's release. */
export const kubeletComparison = (): Suite => ({
  ...base,
  name: 'kubelet',
  description: 'Pods behave on a simulated node as on a real kubelet',
  covers: CONTROLLERS,
  command: vitest('node', ...testFiles('node', '/kubelet')),
  requires: [...base.requires, program('go')],
  prepare: [downloadSource, node('test/node/prepare.ts', 'kubelet')],
});

export const CONTROL_PLANE = ['kube-apiserver', 'etcd', 'kube-controller-manager', 'kube-scheduler'];

export function copyBenchmark(args: readonly string[] = []): Suite {
  const command = node('test/bench/cp.ts', ...args);
  return {
    ...base,
    name: 'bench-cp',
    description: 'Measures kubectl cp to and from a real node',
    covers: [],
    command,
    requires: [...base.requires, program('go')],
    prepare: [buildPrograms(CONTROL_PLANE), ...base.prepare],
    ...measurement,
  };
}

export const ingressBenchmark = (): Suite => ({
  ...copyBenchmark(),
  name: 'bench-ingress',
  description: 'Measures requests through an Ingress to a real node',
  command: node('test/bench/ingress.ts'),
  requires: [...base.requires, program('go'), program('curl')],
});

const PROGRAMS = ['e2e.test', 'ginkgo', 'kubectl', ...CONTROL_PLANE];

/** The [Serial] tests of each server have a cluster of their own, and run beside the others where they can. */
export function nodeConformance(): Suite[] {
  const common: Omit<Suite, 'name' | 'description' | 'command'> = {
    covers: [...API, ...CONTROLLERS, ...NODES, ...LOCAL],
    isolate: true,
    // Two parallel halves at once starve each other's servers.
    cores: availableParallelism() * 0.6,
    requires: [...base.requires, program('go')],
    prepare: [downloadSource, buildPrograms(PROGRAMS), node('test/node/prepare.ts', 'conformance')],
  };
  // The halves would share one Podman.
  const inContainers = {
    ...common,
    cores: undefined,
    prepare: [...common.prepare!, node('test/containers/prepare.ts', 'matching')],
  };
  // The rig has all regions on one thread, and loses its quorum while another cluster starts 100 pods.
  const onRig = { ...common, covers: [...WORKER, ...NODES], cores: undefined };
  const servers = { reference: { ...common, covers: [] }, local: common, edge: onRig, containers: inContainers };
  return Object.entries(servers).flatMap(([server, suite]) => {
    const name = `node-${server}`;
    const passes = `conformance tests pass on real nodes, with the server "${server}"`;
    return [
      {
        ...suite,
        name,
        description: `Upstream's parallel ${passes}`,
        command: node('test/node/conformance.ts', server),
      },
      {
        ...suite,
        name: `${name}-serial`,
        // A serial half mostly waits, so one other half fits beside it.
        cores: suite.cores && availableParallelism() * 0.4,
        description: `Upstream's serial ${passes}`,
        command: node('test/node/conformance.ts', server, '--serial'),
      },
    ];
  });
}
