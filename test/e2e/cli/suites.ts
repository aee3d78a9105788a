/** The suites of the commands, the package, the action and the manual's examples. */
import { join } from 'node:path';
import { helmSource, ROLLOUT } from '../../edge/acceptance/helm.ts';
import { ACTION, API, CLI, CONTROLLERS, EXAMPLES, LOCAL, MANAGEMENT, MANUAL, STORAGE } from '../../runner/areas.ts';
import { CHECKOUT } from '../../runner/execute.ts';
import { networkNamespace, program } from '../../runner/requirements.ts';
import { dialing, node, type Suite, suite, vitest, withCluster } from '../../runner/suite.ts';
import { SUFFIX, testFiles } from '../../runner/test-files.ts';

const ACTIONLINT_PREFIX = join(CHECKOUT, 'node_modules/.cache/gunwale/actionlint');
export const ACTIONLINT = join(ACTIONLINT_PREFIX, 'bin/actionlint');

const PACKAGE = [...MANUAL, 'src/testing', 'exec.cmd'];
const OPERATIONS = [...MANUAL, ...MANAGEMENT, ...STORAGE];

export const cliSuite = (name: string, description: string, covers: readonly string[], file: string): Suite =>
  suite(name, description, covers, vitest('cli', `test/e2e/cli/${file}`));

const withHelm = (base: Suite): Suite => ({
  ...base,
  requires: [networkNamespace, helmSource],
  prepare: [node('test/edge/acceptance/install-helm.ts')],
});

/** For a suite that runs the action. */
const withActionRuntime = (base: Suite): Suite => ({
  ...base,
  prepare: [...(base.prepare ?? []), node('test/support/shipped-node/prepare.ts')],
});

/** For a suite that installs from a registry. */
const online = (base: Suite): Suite => ({ ...base, isolate: false });

export const testingSuite = (): Suite =>
  cliSuite(
    'testing',
    'gunwale/testing starts and removes clusters for tests',
    ['src/testing', ...LOCAL, ...MANAGEMENT],
    'testing.scenario.ts',
  );

export function cliShort(): Suite[] {
  const single = [
    withHelm(
      cliSuite(
        'simulated-examples',
        "The manual's examples for simulated nodes work",
        [...MANUAL, ...CONTROLLERS],
        'simulation.scenario.ts',
      ),
    ),
    {
      ...cliSuite(
        'habits',
        'The command completes in real shells, and follows common conventions',
        CLI,
        'habits.scenario.ts',
      ),
      requires: [networkNamespace, program('zsh'), program('fish')],
    },
    cliSuite(
      'contexts',
      "Contexts are added to a user's kubeconfig, and work with kubectl",
      [...CLI, ...LOCAL],
      'contexts.scenario.ts',
    ),
    withHelm(
      suite(
        'rollout',
        'A Helm chart rolls out on simulated nodes',
        [...API, ...CONTROLLERS],
        withCluster(['--simulated-nodes=3'], vitest('acceptance', ROLLOUT)),
      ),
    ),
    {
      ...online(
        cliSuite(
          'actionlint',
          'The workflows of the project and the manual pass actionlint',
          ['.github', 'docs', ...ACTION],
          'actionlint.scenario.ts',
        ),
      ),
      requires: [program('micromamba')],
      prepare: [['micromamba', 'create', '-qy', '-p', ACTIONLINT_PREFIX, '-c', 'conda-forge', 'actionlint=1.7']],
    } satisfies Suite,
    cliSuite(
      'sign-in',
      'kubectl signs in with a real OpenID provider, as the manual says',
      [...MANUAL, ...MANAGEMENT, 'src/apiserver'],
      'sign-in.scenario.ts',
    ),
    cliSuite(
      'kubeconfigs',
      'The commands read a kubeconfig as kubectl does',
      [...CLI, ...LOCAL],
      'kubeconfigs.scenario.ts',
    ),
  ];
  const others = vitest('cli', ...testFiles('cli', SUFFIX.ci, [...single, testingSuite()]));
  const description = 'The tutorial, gunwale run, gunwale envtest and the documented workflows work';
  const previews = suite('previews', description, [...MANUAL, ...ACTION, ...MANAGEMENT], others);
  return [withActionRuntime(withHelm(previews)), ...single];
}

export const cliFull = (): Suite[] => [
  cliSuite(
    'wrangler-dev',
    'Plain wrangler dev serves a cluster from a fresh clone',
    [...LOCAL, 'src/deployment', 'src/worker.ts'],
    'wrangler-dev.slow.ts',
  ),
  dialing(
    cliSuite(
      'versions',
      "The commands upgrade and roll back a cluster's Kubernetes version",
      OPERATIONS,
      'versions.slow.ts',
    ),
  ),
  dialing(
    suite(
      'recovery',
      "The manual's runbooks recover from each disaster",
      OPERATIONS,
      vitest('cli', ...testFiles('cli', `recovery${SUFFIX.full}`)),
    ),
  ),
  {
    ...cliSuite('mistakes', "The manual's runbooks undo each mistake", OPERATIONS, 'mistakes.slow.ts'),
    requires: [networkNamespace, program('script')],
  },
  {
    ...cliSuite(
      'providers',
      "The manual's recipes for identity providers work",
      [...MANUAL, ...MANAGEMENT, 'src/apiserver'],
      'providers.slow.ts',
    ),
    requires: [networkNamespace, program('curl')],
  },
  dialing(
    cliSuite('portable', 'What must work on every operating system works on this one', PACKAGE, 'portable.slow.ts'),
  ),
  withActionRuntime(
    cliSuite(
      'action',
      'The GitHub Action handles its rarer inputs and failures on a simulated runner',
      [...ACTION, ...CLI, ...EXAMPLES, 'docs/previews.md'],
      'action.slow.ts',
    ),
  ),
  online(cliSuite('package', 'The packed package has the right files, installs and runs', PACKAGE, 'package.slow.ts')),
  online(cliSuite('package-git', 'The package installs from git', PACKAGE, 'package-git.slow.ts')),
  dialing(
    online(
      cliSuite(
        'installers',
        'The package installs under each package manager and Node.js',
        PACKAGE,
        'installers.slow.ts',
      ),
    ),
  ),
  withActionRuntime(
    online(
      cliSuite(
        'action-install',
        'The GitHub Action installs itself as a runner downloads it',
        [...ACTION, ...LOCAL, 'docs/previews.md'],
        'action-install.slow.ts',
      ),
    ),
  ),
  // It isolates each runner after the installation.
  dialing(
    online(
      cliSuite(
        'testing-runners',
        "The manual's examples of gunwale/testing work in each test runner",
        PACKAGE,
        'testing-runners.slow.ts',
      ),
    ),
  ),
];
