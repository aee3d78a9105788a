/** The suites with real nodes. */
import { availableParallelism } from 'node:os';
import { helmSource } from '../edge/acceptance/helm.ts';
import { chromium } from '../runner/chromium.ts';
import { networkNamespace, program } from '../runner/requirements.ts';
import { measurement, node, type Suite, vitest } from '../runner/suite.ts';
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
  return { ...base, name: 'node', command: vitest('node', 'agent.node', ...args) };
}

/** The commands of docs/ingress.md. */
export const ingressOnNodes = (): Suite => ({
  ...base,
  name: 'node-ingress',
  command: vitest('node', 'ingress.node'),
  requires: [...base.requires, chromium, helmSource],
  prepare: [...base.prepare, node('test/edge/acceptance/install-helm.ts')],
});

/** Simulated nodes against the kubelet of the reference's release. */
export const kubeletComparison = (): Suite => ({
  ...base,
  name: 'kubelet',
  command: vitest('node', 'node/kubelet'),
  requires: [...base.requires, program('go')],
  prepare: [downloadSource, node('test/node/prepare.ts', 'kubelet')],
});

export const CONTROL_PLANE = ['kube-apiserver', 'etcd', 'kube-controller-manager', 'kube-scheduler'];

export function copyBenchmark(args: readonly string[] = []): Suite {
  const command = node('test/bench/cp.ts', ...args);
  return {
    ...base,
    name: 'bench-cp',
    command,
    requires: [...base.requires, program('go')],
    prepare: [buildPrograms(CONTROL_PLANE), ...base.prepare],
    ...measurement,
  };
}

export const ingressBenchmark = (): Suite => ({
  ...copyBenchmark(),
  name: 'bench-ingress',
  command: node('test/bench/ingress.ts'),
  requires: [...base.requires, program('go'), program('curl')],
});

const PROGRAMS = ['e2e.test', 'ginkgo', 'kubectl', ...CONTROL_PLANE];

/** The [Serial] tests of each server have a cluster of their own, and run beside the others where they can. */
export function nodeConformance(): Suite[] {
  const common: Omit<Suite, 'name' | 'command'> = {
    isolate: true,
    // Two at a time on any machine.
    cores: availableParallelism() / 2,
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
  const onRig = { ...common, cores: undefined };
  const servers = { reference: common, local: common, edge: onRig, containers: inContainers };
  return Object.entries(servers).flatMap(([server, suite]) => {
    const name = `node-${server}`;
    return [
      { ...suite, name, command: node('test/node/conformance.ts', server) },
      { ...suite, name: `${name}-serial`, command: node('test/node/conformance.ts', server, '--serial') },
    ];
  });
}
