import { join } from 'node:path';
import { nodeRequirements } from '../node/requirements.ts';
import type { Command } from '../runner/execute.ts';
import { networkNamespace, program, python, type Requirement } from '../runner/requirements.ts';
import { type Result, requireTests, result } from '../runner/result.ts';
import { node, type Suite, vitest, withCluster } from '../runner/suite.ts';
import { installPythonClient, PYTHON } from './programs.ts';

const here = import.meta.dirname;
const ENVTEST_SUITES = ['client', 'cache', 'envtest'].map((name) => `sigs.k8s.io/controller-runtime/pkg/${name}`);

/** Reads the output of `go test -v`, subtests included. */
export function parseGoTests(stdout: string): Result {
  const names = (verdict: string): string[] =>
    [...stdout.matchAll(new RegExp(`^ *--- ${verdict}: (\\S+)`, 'gm'))].map((match) => match[1]!);
  return requireTests(result({ passed: names('PASS').length, failures: names('FAIL'), skipped: names('SKIP') }));
}

/** Ginkgo runs all its specs as one Go test, so they are counted in its place. */
function parseGinkgo(stdout: string): Result {
  const counts = [...stdout.matchAll(/ -- (\d+) Passed \|/g)].map((match) => Number(match[1]));
  return { ...parseGoTests(stdout), passed: counts.reduce((sum, count) => sum + count, 0) };
}

const goTest = (...args: string[]): Command => ['go', 'test', '-count=1', '-vet=off', '-timeout=12m', '-v', ...args];
const withEnvtest = (command: Command): Command => node('test/clients/with-envtest.ts', ...command);

function goSuite(name: string, folder: string, command: Command): Suite {
  return {
    name,
    cwd: join(here, folder),
    requires: [program('go')],
    prepare: [['go', 'mod', 'download']],
    command,
    parse: parseGoTests,
    isolate: true,
  };
}

/** Kubernetes' client libraries and a controller-runtime operator, each against a new cluster. */
export const clientSuites: readonly Suite[] = [
  { name: 'client-node', command: withCluster([], node('test/clients/node/main.ts')), isolate: true },
  goSuite('client-go', 'go', withCluster([], goTest('./...'))),
  goSuite('operator', 'operator', withCluster([], withEnvtest(goTest('./...')))),
  {
    ...goSuite('controller-runtime', 'operator', withEnvtest(goTest('-p=1', ...ENVTEST_SUITES, '-ginkgo.no-color'))),
    requires: [program('go'), networkNamespace],
    // `go mod download` leaves out what only the tests of a dependency import.
    prepare: [['go', 'list', '-test', '-deps', '-f={{""}}', ...ENVTEST_SUITES]],
    parse: parseGinkgo,
  },
  {
    name: 'python',
    requires: [python],
    prepare: installPythonClient,
    command: withCluster([], [PYTHON, join(here, 'python/main.py')]),
    isolate: true,
  },
];

interface NodeSuite {
  /** In `nodes/`, without its extension. */
  file: string;
  env?: Record<string, string>;
  /** For `nodes/prepare.ts`. */
  programs?: string[];
  requires?: Requirement[];
}

function nodeSuite(name: string, { file, env = {}, programs = [], requires = [] }: NodeSuite): Suite {
  return {
    name,
    env,
    requires: [...nodeRequirements, networkNamespace, ...requires],
    prepare: [node('test/clients/nodes/prepare.ts', ...programs)],
    command: vitest('node-clients', `${file}.e2e`),
    isolate: true,
  };
}

const software: NodeSuite = {
  file: 'software',
  programs: ['metrics-server', 'cloud-provider', 'k9s'],
  requires: [program('go'), program('tmux')],
};

/** Programs that need a real node. */
export const nodeClientSuites: readonly Suite[] = [
  nodeSuite('kubeadm-1.34', { file: 'kubeadm' }),
  nodeSuite('kubeadm-1.36', {
    file: 'kubeadm',
    env: { KUBEADM_VERSION: '1.36' },
    programs: ['kubeadm-1.36'],
    requires: [program('go')],
  }),
  nodeSuite('systemd', { file: 'systemd', requires: [program('systemd-analyze'), program('setpriv')] }),
  nodeSuite('software', software),
  nodeSuite('software-edge', { ...software, env: { TESTBED_SERVER: 'edge' } }),
];
