import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config';
import { filesOf, type Project } from './test/runner/projects.ts';
import { NO_FAST_API_CALLS } from './test/support/v8-flags.ts';

type Options = NonNullable<TestProjectInlineConfiguration['test']>;

const MINUTE = 60_000;
const FIND_KUBECTL = 'test/runner/setup/kubectl.ts';

/** Timeouts only end a test that hangs: no test is about time, and one that is slow on a busy machine is right. */
function project(name: Project, options: Options = {}): TestProjectInlineConfiguration {
  const include = [...filesOf(name)];
  return { extends: false, test: { name, include, testTimeout: 3 * MINUTE, hookTimeout: 3 * MINUTE, ...options } };
}

const UNIT_PROJECTS: Project[] = ['unit', 'unit-isolated'];

/** Most files share a process, which loads and optimizes each module once. */
function unitProject(name: Project): TestProjectInlineConfiguration {
  // The prototypes are frozen in the Worker too.
  const setupFiles = ['src/util/freeze-prototypes.ts', 'test/support/setup/each-file.ts'];
  const shared: Options = {
    isolate: false,
    // A larger young generation needs fewer collections.
    execArgv: ['--min-semi-space-size=64', NO_FAST_API_CALLS],
    experimental: { viteModuleRunner: false, nodeLoader: false },
    setupFiles: [...setupFiles, 'test/support/setup/shared-process.ts'],
  };
  const options = name.endsWith('-isolated') ? { setupFiles, execArgv: [NO_FAST_API_CALLS] } : shared;
  return project(name, { ...options, maxWorkers: '100%', expect: { poll: { timeout: MINUTE } } });
}

/** For files that start servers. */
const serial: Options = { fileParallelism: false };
const polling: Options = { ...serial, expect: { poll: { timeout: MINUTE, interval: 100 } } };

/** The other projects need the cluster, programs and network namespace that test/runner/tiers.ts gives them. */
const defaultFlags = { project: UNIT_PROJECTS };

/** Unit tests provoke error logs, while other projects print figures. vitest has one setting for all of them. */
const isUnitRun = !/--project[= ](?!unit)/.test(process.argv.join(' '));

export default defineConfig({
  test: {
    ...defaultFlags,
    silent: isUnitRun && 'passed-only',
    projects: [
      ...UNIT_PROJECTS.map(unitProject),
      project('e2e', serial),
      project('cli', { ...serial, setupFiles: [FIND_KUBECTL], testTimeout: 10 * MINUTE }),
      project('egress', {
        ...polling,
        setupFiles: ['test/runner/setup/require-namespace.ts'],
      }),
      project('monitoring', polling),
      project('console', {
        ...polling,
        setupFiles: [FIND_KUBECTL],
        testTimeout: 4 * MINUTE,
      }),
      project('edge', polling),
      project('acceptance', polling),
      project('node', { ...serial, testTimeout: 5 * MINUTE, hookTimeout: 10 * MINUTE }),
      project('containers', {
        ...serial,
        setupFiles: [FIND_KUBECTL, 'test/runner/setup/require-namespace.ts'],
        expect: { poll: { timeout: 3 * MINUTE, interval: 500 } },
        testTimeout: 20 * MINUTE,
      }),
      project('node-clients', {
        ...serial,
        testTimeout: 10 * MINUTE,
        hookTimeout: 10 * MINUTE,
      }),
      project('upgrade'),
    ],
  },
});
