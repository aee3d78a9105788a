import { join } from 'node:path';
import { nodeRequirements } from '../node/requirements.ts';
import { API, CLI, CONTROLLERS, LOCAL, NODES } from '../runner/areas.ts';
import type { Command } from '../runner/execute.ts';
import { networkNamespace, program, python, type Requirement } from '../runner/requirements.ts';
import { type Result, requireTests, result } from '../runner/result.ts';
import { node, type Suite, suite, vitest, withCluster } from '../runner/suite.ts';
import { installPythonClient, PYTHON } from './programs.ts';

const here = import.meta.dirname;
const SERVED = [...API, ...LOCAL];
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

function goSuite(name: string, description: string, folder: string, command: Command): Suite {
  return {
    ...suite(name, description, [...SERVED, ...CLI], command),
    cwd: join(here, folder),
    requires: [program('go')],
    prepare: [['go', 'mod', 'download']],
    parse: parseGoTests,
  };
}

/** Kubernetes' client libraries and a controller-runtime operator, each against a new cluster. */
export const clientSuites: readonly Suite[] = [
  suite(
    'client-node',
    'The JavaScript client library works',
    SERVED,
    withCluster([], node('test/clients/node/main.ts')),
  ),
  goSuite('client-go', 'The Go client library works', 'go', withCluster([], goTest('./...'))),
  goSuite(
    'operator',
    'An operator built with controller-runtime works',
    'operator',
    withCluster([], withEnvtest(goTest('./...'))),
  ),
  {
    ...goSuite(
      'controller-runtime',
      "controller-runtime's own client, cache and envtest suites pass",
      'operator',
      withEnvtest(goTest('-p=1', ...ENVTEST_SUITES, '-ginkgo.no-color')),
    ),
    requires: [program('go'), networkNamespace],
    // `go mod download` leaves out what only the tests of a dependency import.
    prepare: [['go', 'list', '-test', '-deps', '-f={{""}}', ...ENVTEST_SUITES]],
    parse: parseGinkgo,
  },
  {
    ...suite(
      'python',
      'The Python client library works',
      SERVED,
      withCluster([], [PYTHON, join(here, 'python/main.py')]),
    ),
    requires: [python],
    prepare: installPythonClient,
  },
];

interface NodeSuite {
  /** In `nodes/`. */
  file: string;
  env?: Record<string, string>;
  /** For `nodes/prepare.ts`. */
  programs?: string[];
  requires?: Requirement[];
}

function nodeSuite(
  name: string,
  description: string,
  { file, env = {}, programs = [], requires = [] }: NodeSuite,
): Suite {
  return {
    ...suite(
      name,
      description,
      [...SERVED, ...NODES, ...CONTROLLERS],
      vitest('node-clients', `test/clients/nodes/${file}`),
    ),
    env,
    requires: [...nodeRequirements, networkNamespace, ...requires],
    prepare: [node('test/clients/nodes/prepare.ts', ...programs)],
  };
}

const software: NodeSuite = {
  file: 'software.slow.ts',
  programs: ['metrics-server', 'cloud-provider', 'k9s'],
  requires: [program('go'), program('tmux')],
};

/** Programs that need a real node. */
export const nodeClientSuites: readonly Suite[] = [
  nodeSuite('kubeadm-1.34', 'kubeadm 1.34 joins a real node', { file: 'kubeadm.slow.ts' }),
  nodeSuite('kubeadm-1.36', 'kubeadm 1.36 joins a real node', {
    file: 'kubeadm.slow.ts',
    env: { KUBEADM_VERSION: '1.36' },
    programs: ['kubeadm-1.36'],
    requires: [program('go')],
  }),
  nodeSuite('systemd', "The agent's systemd units are valid, and their commands work", {
    file: 'systemd.slow.ts',
    requires: [program('systemd-analyze'), program('setpriv')],
  }),
  nodeSuite('software', 'Add-ons and tools such as metrics-server and k9s work with a real node', software),
  nodeSuite('software-edge', 'Add-ons and tools work with a real node on the edge rig', {
    ...software,
    env: { TESTBED_SERVER: 'edge' },
  }),
];
