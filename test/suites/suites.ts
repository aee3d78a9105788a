import type { Command } from '../runner/execute.ts';
import { material, materialPath, program } from '../runner/requirements.ts';
import { node, type Suite, withCluster } from '../runner/suite.ts';

const E2E_PROGRAMS = ['e2e.test', 'ginkgo', 'kubectl', 'kube-controller-manager', 'kube-scheduler', 'fakenodes'];

/** Programs that each of Kubernetes' own suites needs built from Go source. */
const PROGRAMS: ReadonlyMap<string, readonly string[]> = new Map([
  ['kubectl', ['kubectl', 'kubectl-convert', 'tokenproxy', 'kube-controller-manager']],
  ['e2e', E2E_PROGRAMS],
  ['e2e-builtin', E2E_PROGRAMS],
]);

/** The suite `manifests`, `kubectl`, `e2e`, or `e2e-builtin` with Gunwale's own controllers. Throws for an unknown name. */
export function upstreamSuite(name: string, choice = ''): Suite {
  if (name === 'manifests') {
    const command = withCluster([], node('test/suites/manifests.ts'));
    return { name, command, isolate: true, requires: [material('manifests')] };
  }
  const command = node('test/suites/driver.ts', name, choice);
  const programs = PROGRAMS.get(name);
  if (programs === undefined)
    throw new Error(`Unknown suite ${name}. Choose from: manifests, kubectl, e2e, e2e-builtin.`);
  const prepare: Command[] = [
    ['go', '-C', materialPath('suites'), 'mod', 'download', 'k8s.io/kubernetes'],
    ['bash', materialPath('suites/build.sh'), ...programs],
  ];
  const requires = [material('suites'), ...['go', 'curl', 'jq', 'openssl', 'script'].map(program)];
  return { name: `upstream-${name}`, command, isolate: true, prepare, requires };
}

/** Gunwale's workload controllers against the real ones. */
export function workloadComparison(): Suite {
  const programs = ['kube-apiserver', 'etcd', 'kube-controller-manager', 'kube-scheduler', 'fakenodes'];
  return {
    name: 'workloads',
    command: node('test/workloads/compare.ts'),
    isolate: true,
    prepare: [['bash', materialPath('suites/build.sh'), ...programs]],
    requires: [material('suites'), program('go')],
  };
}
