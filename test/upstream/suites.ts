import { helmSource } from '../edge/acceptance/helm.ts';
import { API, CONTROLLERS, MANAGEMENT, MANUAL } from '../runner/areas.ts';
import type { Command } from '../runner/execute.ts';
import { networkNamespace, program } from '../runner/requirements.ts';
import { node, type Suite, suite, vitest, withCluster } from '../runner/suite.ts';
import { testFiles } from '../runner/test-files.ts';
import { buildPrograms, downloadSource } from './programs.ts';

export const downloadManifests = node('test/upstream/manifests/prepare.ts');
/** Needs KUBECONFIG, and kubectl on PATH. */
export const applyManifests = node('test/upstream/manifests/main.ts');

const WORKLOADS = [...API, ...CONTROLLERS];
const E2E_PROGRAMS = ['e2e.test', 'ginkgo', 'kubectl', 'kube-controller-manager', 'kube-scheduler', 'fakenodes'];

/** Kubernetes' own suites, with the programs that each needs built from Go source. */
const OWN_SUITES: ReadonlyMap<string, { description: string; covers: readonly string[]; programs: readonly string[] }> =
  new Map([
    [
      'kubectl',
      {
        description: "Upstream's tests of kubectl pass",
        covers: API,
        programs: ['kubectl', 'kubectl-convert', 'tokenproxy', 'kube-controller-manager'],
      },
    ],
    [
      'e2e',
      {
        description: "Upstream's conformance tests pass with upstream's controllers",
        covers: API,
        programs: E2E_PROGRAMS,
      },
    ],
    [
      'e2e-builtin',
      {
        description: "Upstream's conformance tests pass with the built-in controllers",
        covers: WORKLOADS,
        programs: E2E_PROGRAMS,
      },
    ],
    [
      'e2e-beyond',
      {
        description: "Upstream's e2e tests outside conformance pass with the built-in controllers",
        covers: WORKLOADS,
        programs: E2E_PROGRAMS,
      },
    ],
  ]);

/**
 * The suite `manifests`, `kubectl` or `e2e`. With Gunwale's own controllers: `e2e-builtin`, and `e2e-beyond` for tests
 * outside conformance. Throws for an unknown name.
 */
export function upstreamSuite(name: string, choice = ''): Suite {
  if (name === 'manifests')
    return {
      ...suite(name, "Other projects' install manifests apply", API, withCluster([], applyManifests)),
      prepare: [downloadManifests],
    };
  const command = node('test/upstream/driver.ts', name, choice);
  const own = OWN_SUITES.get(name);
  if (own === undefined)
    throw new Error(`Unknown suite ${name}. Choose from: manifests, kubectl, e2e, e2e-builtin, e2e-beyond.`);
  const prepare = [downloadSource, buildPrograms(own.programs)];
  const requires = ['go', 'curl', 'file', 'jq', 'openssl', 'script'].map(program);
  return { ...suite(`upstream-${name}`, own.description, own.covers, command), prepare, requires };
}

function comparison(name: string, description: string, command: Command): Suite {
  const programs = ['kube-apiserver', 'etcd', 'kube-controller-manager', 'kube-scheduler'];
  return {
    ...suite(name, description, CONTROLLERS, command),
    prepare: [buildPrograms(programs)],
    requires: [program('go')],
  };
}

export const workloadComparison = (): Suite =>
  comparison(
    'workloads',
    "The workload controllers reach the states that upstream's reach",
    node('test/upstream/workloads/main.ts', '--seeds', '200'),
  );

export const deviceComparison = (): Suite =>
  comparison(
    'devices',
    'Devices are allocated as by kube-scheduler, and never twice across a handover',
    node('test/upstream/devices/main.ts', '--seeds', '300', '--hard-seeds', '180'),
  );

export const workloadMutations = (): Suite =>
  comparison(
    'workloads-mutations',
    'The comparison of workloads finds planted faults',
    node('test/upstream/workloads/mutations.ts'),
  );

const IMPORT = [...MANUAL, ...MANAGEMENT, ...WORKLOADS];

export const importFromMock = (): Suite => ({
  ...suite(
    'import',
    'cluster create --from-kubeconfig copies a mock source',
    IMPORT,
    vitest('cli', 'test/e2e/cli/import.slow.ts'),
  ),
  requires: [networkNamespace],
});

/** The same with the reference as the source. */
export function importsFromReference(): Suite[] {
  const programs = ['kube-apiserver', 'etcd', 'kube-controller-manager', 'kube-scheduler', 'fakenodes', 'kubectl'];
  const importing = (name: string, description: string, files: readonly string[]): Suite => ({
    ...suite(name, description, IMPORT, vitest('cli', ...files)),
    prepare: [downloadSource, buildPrograms(programs), downloadManifests, node('test/edge/acceptance/install-helm.ts')],
    requires: [networkNamespace, helmSource, ...['go', 'curl', 'openssl'].map(program)],
  });
  const rehearsals = importing('rehearsals', 'A change has the same outcome on a copy as on the real cluster', [
    'test/e2e/cli/import-rehearsals.slow.ts',
  ]);
  const others = testFiles('cli', '/import-', [rehearsals]);
  return [
    importing('import-reference', "The manual's commands copy a real control plane, and copies expire", others),
    rehearsals,
  ];
}
