/** The suites of `gunwale run`, `gunwale envtest` and docs/previews.md. */
import { join } from 'node:path';
import { helmSource, ROLLOUT } from '../../edge/acceptance/helm.ts';
import { CHECKOUT, type Command } from '../../runner/execute.ts';
import { networkNamespace, program } from '../../runner/requirements.ts';
import { node, type Suite, vitest, withCluster } from '../../runner/suite.ts';

const ACTIONLINT_PREFIX = join(CHECKOUT, 'node_modules/.cache/gunwale/actionlint');
export const ACTIONLINT = join(ACTIONLINT_PREFIX, 'bin/actionlint');

const files = (...names: string[]): Command => vitest('cli', ...names);

export const previewSuites: readonly Suite[] = [
  {
    name: 'previews',
    command: files('run.e2e', 'envtest.e2e', 'workflows.e2e', 'getting-started.e2e'),
    requires: [networkNamespace, helmSource],
    prepare: [node('test/edge/acceptance/install-helm.ts')],
    isolate: true,
  },
  {
    name: 'simulated-examples',
    command: files('simulation.e2e'),
    requires: [networkNamespace, helmSource],
    prepare: [node('test/edge/acceptance/install-helm.ts')],
    isolate: true,
  },
  {
    name: 'habits',
    command: files('habits.e2e'),
    requires: [networkNamespace, program('zsh'), program('fish')],
    isolate: true,
  },
  {
    name: 'rollout',
    command: withCluster(['--simulated-nodes=3'], vitest('acceptance', ROLLOUT)),
    requires: [networkNamespace, helmSource],
    prepare: [node('test/edge/acceptance/install-helm.ts')],
    isolate: true,
  },
  {
    name: 'actionlint',
    command: files('actionlint.e2e'),
    requires: [program('micromamba')],
    prepare: [['micromamba', 'create', '-qy', '-p', ACTIONLINT_PREFIX, '-c', 'conda-forge', 'actionlint=1.7']],
  },
];
