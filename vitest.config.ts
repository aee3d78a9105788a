import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config';

type Options = NonNullable<TestProjectInlineConfiguration['test']>;

const MINUTE = 60_000;
const FIND_KUBECTL = 'test/runner/setup/kubectl.ts';

/** Timeouts only end a test that hangs: no test is about time, and one that is slow on a busy machine is right. */
function project(name: string, include: string[], options: Options = {}): TestProjectInlineConfiguration {
  return { extends: false, test: { name, include, testTimeout: 3 * MINUTE, hookTimeout: 3 * MINUTE, ...options } };
}

/** For files that start servers. */
const serial: Options = { fileParallelism: false };
const polling: Options = { ...serial, expect: { poll: { timeout: MINUTE, interval: 100 } } };

/** The other projects need the cluster, programs and network namespace that test/runner/tiers.ts gives them. */
const defaultFlags = { project: ['unit'] };

export default defineConfig({
  test: {
    ...defaultFlags,
    projects: [
      // The prototypes are frozen in the Worker too.
      project('unit', ['test/unit/**/*.test.ts'], {
        setupFiles: ['src/util/freeze-prototypes.ts'],
        maxWorkers: '100%',
      }),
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
      project('acceptance', ['test/e2e/kubectl.e2e.ts', 'test/edge/acceptance/*.e2e.ts'], polling),
      project('node', ['test/node/*.node.ts'], { ...serial, testTimeout: 5 * MINUTE, hookTimeout: 10 * MINUTE }),
      project('node-clients', ['test/clients/nodes/*.e2e.ts'], {
        ...serial,
        testTimeout: 10 * MINUTE,
        hookTimeout: 10 * MINUTE,
      }),
      project('upgrade', ['test/upgrade/*.upgrade.ts']),
    ],
  },
});
