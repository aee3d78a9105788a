import { helmSource } from '../edge/acceptance/helm.ts';
import type { Command } from '../runner/execute.ts';
import { networkNamespace, program } from '../runner/requirements.ts';
import { node, type Suite, vitest, withCluster } from '../runner/suite.ts';
import { buildPrograms, downloadSource } from './programs.ts';

export const downloadManifests = node('test/upstream/manifests/prepare.ts');
/** Needs KUBECONFIG, and kubectl on PATH. */
export const applyManifests = node('test/upstream/manifests/main.ts');

const E2E_PROGRAMS = ['e2e.test', 'ginkgo', 'kubectl', 'kube-controller-manager', 'kube-scheduler', 'fakenodes'];

/** Programs that each of Kubernetes' own suites needs built from Go source. */
const PROGRAMS: ReadonlyMap<string, readonly string[]> = new Map([
  ['kubectl', ['kubectl', 'kubectl-convert', 'tokenproxy', 'kube-controller-manager']],
  ['e2e', E2E_PROGRAMS],
  ['e2e-builtin', E2E_PROGRAMS],
  ['e2e-beyond', E2E_PROGRAMS],
]);

/**
 * The suite `manifests`, `kubectl` or `e2e`. With Gunwale's own controllers: `e2e-builtin`, and `e2e-beyond` for tests
 * outside conformance. Throws for an unknown name.
 */
export function upstreamSuite(name: string, choice = ''): Suite {
  if (name === 'manifests')
    return { name, command: withCluster([], applyManifests), isolate: true, prepare: [downloadManifests] };
  const command = node('test/upstream/driver.ts', name, choice);
  const programs = PROGRAMS.get(name);
  if (programs === undefined)
    throw new Error(`Unknown suite ${name}. Choose from: manifests, kubectl, e2e, e2e-builtin, e2e-beyond.`);
  const prepare = [downloadSource, buildPrograms(programs)];
  const requires = ['go', 'curl', 'file', 'jq', 'openssl', 'script'].map(program);
  return { name: `upstream-${name}`, command, isolate: true, prepare, requires };
}

function comparison(name: string, command: Command): Suite {
  const programs = ['kube-apiserver', 'etcd', 'kube-controller-manager', 'kube-scheduler'];
  return {
    name,
    command,
    isolate: true,
    prepare: [buildPrograms(programs)],
    requires: [program('go')],
  };
}

/** Gunwale's workload controllers against the real ones. */
export const workloadComparison = (): Suite =>
  comparison('workloads', node('test/upstream/workloads/main.ts', '--seeds', '200'));

/** Gunwale's allocation of devices against kube-scheduler's, and handovers between the two. */
export const deviceComparison = (): Suite =>
  comparison('devices', node('test/upstream/devices/main.ts', '--seeds', '300'));

/** That the comparison detects known faults. */
export const workloadMutations = (): Suite =>
  comparison('workloads-mutations', node('test/upstream/workloads/mutations.ts'));

/** `cluster create --from-kubeconfig` with a mock source. */
export const importFromMock = (): Suite => ({
  name: 'import',
  command: vitest('cli', 'import.e2e'),
  isolate: true,
  requires: [networkNamespace],
});

/** The same with the reference as the source, the commands of docs/import.md, and the cases that are too slow for CI. */
export function importFromReference(): Suite {
  const programs = ['kube-apiserver', 'etcd', 'kube-controller-manager', 'kube-scheduler', 'fakenodes', 'kubectl'];
  return {
    name: 'import-reference',
    command: vitest('cli', ...['reference', 'cases', 'expiry', 'rollback'].map((name) => `import-${name}.e2e`)),
    isolate: true,
    prepare: [downloadSource, buildPrograms(programs), downloadManifests, node('test/edge/acceptance/install-helm.ts')],
    requires: [networkNamespace, helmSource, ...['go', 'curl', 'openssl'].map(program)],
  };
}
