import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config';
import { filesOf, type UnitProject } from './test/unit/projects.ts';

type Options = NonNullable<TestProjectInlineConfiguration['test']>;

const MINUTE = 60_000;
const FIND_KUBECTL = 'test/runner/setup/kubectl.ts';

/** Timeouts only end a test that hangs: no test is about time, and one that is slow on a busy machine is right. */
function project(name: string, include: string[], options: Options = {}): TestProjectInlineConfiguration {
  return { extends: false, test: { name, include, testTimeout: 3 * MINUTE, hookTimeout: 3 * MINUTE, ...options } };
}

const UNIT_PROJECTS: UnitProject[] = ['unit', 'unit-isolated', 'scenarios', 'scenarios-isolated'];

/** Most files share a process, which loads and optimizes each module once. */
function unitProject(name: UnitProject): TestProjectInlineConfiguration {
  // The prototypes are frozen in the Worker too.
  const setupFiles = ['src/util/freeze-prototypes.ts', 'test/support/setup/each-file.ts'];
  const shared: Options = {
    isolate: false,
    // A larger young generation needs fewer collections.
    execArgv: ['--min-semi-space-size=64'],
    experimental: { viteModuleRunner: false, nodeLoader: false },
    setupFiles: [...setupFiles, 'test/support/setup/shared-process.ts'],
  };
  const options = name.endsWith('-isolated') ? { setupFiles } : shared;
  return project(name, filesOf(name), { ...options, maxWorkers: '100%', expect: { poll: { timeout: MINUTE } } });
}

/** For files that start servers. */
const serial: Options = { fileParallelism: false };
const polling: Options = { ...serial, expect: { poll: { timeout: MINUTE, interval: 100 } } };

/** The other projects need the cluster, programs and network namespace that test/runner/tiers.ts gives them. */
const defaultFlags = { project: UNIT_PROJECTS };

/** Unit tests provoke error logs, while other projects print figures. vitest has one setting for all of them. */
const isUnitRun = !/--project[= ](?!unit|scenarios)/.test(process.argv.join(' '));

export default defineConfig({
  test: {
    ...defaultFlags,
    silent: isUnitRun && 'passed-only',
    projects: [
      ...UNIT_PROJECTS.map(unitProject),
      project('e2e', ['test/e2e/*.e2e.ts'], serial),
      project('cli', ['test/e2e/cli/*.e2e.ts'], { ...serial, setupFiles: [FIND_KUBECTL], testTimeout: 10 * MINUTE }),
      project('egress', ['test/e2e/egress/*.egress.ts'], {
        ...polling,
        setupFiles: ['test/runner/setup/require-namespace.ts'],
      }),
      project('monitoring', ['test/e2e/monitoring/*.e2e.ts'], polling),
      project('console', ['test/console/*.browser.ts'], {
        ...polling,
        setupFiles: [FIND_KUBECTL],
        testTimeout: 4 * MINUTE,
      }),
      project('edge', ['test/edge/**/*.edge.ts'], polling),
      project('acceptance', ['test/e2e/kubectl.test.ts', 'test/edge/acceptance/*.e2e.ts'], polling),
      project('node', ['test/node/*.node.ts'], { ...serial, testTimeout: 5 * MINUTE, hookTimeout: 10 * MINUTE }),
      project('containers', ['test/containers/*.containers.ts'], {
        ...serial,
        setupFiles: [FIND_KUBECTL, 'test/runner/setup/require-namespace.ts'],
        expect: { poll: { timeout: 3 * MINUTE, interval: 500 } },
        testTimeout: 20 * MINUTE,
      }),
      project('node-clients', ['test/clients/nodes/*.e2e.ts'], {
        ...serial,
        testTimeout: 10 * MINUTE,
        hookTimeout: 10 * MINUTE,
      }),
      project('upgrade', ['test/upgrade/*.upgrade.ts']),
    ],
  },
});
