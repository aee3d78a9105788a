import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { clientSuites, nodeClientSuites } from '../clients/suites.ts';
import { containersFull, containersShort } from '../containers/suites.ts';
import { previewSuites } from '../e2e/cli/suites.ts';
import { helmSource } from '../edge/acceptance/helm.ts';
import { edgeFull, edgeGuards, edgeRollout, edgeShort, edgeSmoke } from '../edge/suites.ts';
import { watchesFull, watchesShort } from '../faults/watches/suites.ts';
import { tables } from '../generator/suite.ts';
import {
  copyBenchmark,
  ingressBenchmark,
  ingressOnNodes,
  kubeletComparison,
  nodeConformance,
  nodeShort,
} from '../node/suites.ts';
import { forEachRelease, LATER_RELEASES } from '../reference/release.ts';
import { autoscalerSuites } from '../upstream/autoscaling/suites.ts';
import { certificates } from '../upstream/certificates/suite.ts';
import { integrationSuites } from '../upstream/integration/suites.ts';
import { permissionsFull, permissionsShort } from '../upstream/permissions/suites.ts';
import {
  deviceComparison,
  downloadManifests,
  importFromMock,
  importFromReference,
  upstreamSuite,
  workloadComparison,
  workloadMutations,
} from '../upstream/suites.ts';
import { checks } from './check.ts';
import { chromium } from './chromium.ts';
import { CHECKOUT, type Command } from './execute.ts';
import { networkNamespace, program } from './requirements.ts';
import {
  computing,
  measurement,
  mostlyWaiting,
  node,
  type Suite,
  select,
  sharing,
  vitest,
  withCluster,
} from './suite.ts';

/** What `npm test` runs of the checks, transcripts and end-to-end files. The CI tier runs all the others. */
const QUICK_CHECKS = ['lint', 'types', 'types-console'];
const QUICK_AREAS = ['bootstrap', 'discovery', 'negotiation', 'patch'];
const QUICK_E2E = ['test/e2e/kubectl.test.ts'];
/** For the full tier. */
const SLOW_E2E = [
  'agent',
  'cluster-isolates',
  'connections',
  'content-and-sizes',
  'defrag',
  'hang',
  'lost-quorum',
  'lost-storage',
  'node-commands',
  'shards',
  'slow-binding',
  'slow-webhook',
  'suspension',
  'watches',
].map((name) => `test/e2e/${name}.e2e.ts`);
const SLOW_CONSOLE = ['clusters', 'contents', 'replicas', 'sign-in'].map((name) => `test/console/${name}.browser.ts`);
const SLOW_SCENARIOS = [
  'apiserver/releases-side-by-side',
  'apiserver/tenants/encryption/migration',
  'controllers/denials/matrix',
  'controllers/generations',
  'controllers/set-aside',
  'controllers/workloads/apps-trouble',
  'controllers/workloads/autoscaler',
  'controllers/workloads/cron-jobs',
  'controllers/workloads/failover-under-limit',
  'controllers/workloads/growth',
  'controllers/workloads/jobs',
  'controllers/workloads/node-trouble',
  'controllers/workloads/pod-cost',
  'controllers/workloads/ordinary-cluster',
  'controllers/write-limit',
  'durable-objects/keyspace/damage',
  'durable-objects/keyspace/watch-dispatch',
  'durable-objects/replica/deferral',
  'durable-objects/replica/impaired',
  'durable-objects/replica/move',
  'durable-objects/replica/quorum-loss',
  'durable-objects/replica/renewals',
  'durable-objects/replica/state-transfer',
  'harness/checks',
  'harness/simulation-replay',
  'management/backup/changing-clusters',
  'management/backup/deleted',
  'management/backup/in-place',
  'management/backup/rebuild',
  'management/lifecycle/limits',
  'management/lifecycle/operations/operations',
  'management/lifecycle/supersession',
  'management/shards',
  'management/snapshots/epoch',
  'management/snapshots/limits',
  'management/snapshots/restore',
  'management/versions/cluster',
  'management/versions/round-trip',
].map((name) => `test/unit/${name}.test.ts`);
/** The long tests of guards, as the starts of paths. */
const GUARD_SCENARIOS = [
  'backup/overwrite.test.ts',
  'lifecycle/guards/',
  'lifecycle/suspension.test.ts',
  'overlaps/',
].map((name) => `test/unit/management/${name}`);
const SCENARIO_PROJECTS = ['scenarios', 'scenarios-isolated'];
const SLOW_UPGRADE = 'test/upgrade/lost-disks.slow.ts';
const RELEASE_UPGRADES = [
  'deleted-cluster',
  'deployments',
  'egress',
  'joined-node',
  'rollback',
  'rollback-steps',
  'versions',
].map((name) => `test/upgrade/${name}.upgrade.ts`);

const suite = (name: string, command: Command): Suite => ({ name, command, isolate: true });
const mixed = (name: string, ...args: string[]): Suite => suite(name, node('test/faults/mixed/main.ts', ...args));
const pairs = (name: string, ...args: string[]): Suite => suite(name, node('test/faults/pairs/main.ts', ...args));
const excluding = (files: readonly string[]): string[] => files.map((file) => `--exclude=${file}`);

/** For a suite that makes the server dial Service or pod addresses: it must not fall back to the host network. */
function dialing(base: Suite): Suite {
  return { ...base, requires: [...(base.requires ?? []), networkNamespace] };
}

/** The timeout only ends a suite that hangs, so it is far above what any suite takes. */
function withTimeout(minutes: number, suites: readonly Suite[]): Suite[] {
  return suites.map((base) => ({ timeoutSeconds: minutes * 60, ...base }));
}

/** For suites that tolerate a busy machine. Most of them also wait for servers, so three share two cores. */
function sideBySide(minutes: number, suites: readonly Suite[]): Suite[] {
  return withTimeout(minutes, suites).map(sharing(2 / 3));
}

/** For suites whose work is mostly on one thread. */
const oneCoreEach = (suites: readonly Suite[]): Suite[] => suites.map(sharing(1));

/** `--kubernetes-version=RELEASE` among the arguments is for the server. */
export function transcripts(name: string, args: readonly string[]): Suite {
  const { server = [], replay = [] } = Object.groupBy(args, (arg) =>
    arg.startsWith('--kubernetes-version=') ? 'server' : 'replay',
  );
  return suite(
    name,
    withCluster(['--control-loops', 'none', ...server], node('test/conformance/as-admin.ts', ...replay)),
  );
}

export function endToEnd(name: string, args: readonly string[]): Suite {
  return suite(name, withCluster([], vitest('e2e', ...args)));
}

export function webConsole(filters: readonly string[] = []): Suite {
  const command = vitest('console', ...filters);
  return dialing({ ...suite('console', command), requires: [chromium, program('script')] });
}

/** `npm test`: needs only Node.js and the checkout. */
export function quickTier(): Suite[] {
  return sideBySide(30, [
    computing(suite('unit', vitest(['unit', 'unit-isolated']))),
    transcripts('transcripts', QUICK_AREAS),
    endToEnd('kubectl', QUICK_E2E),
    ...select(checks(), QUICK_CHECKS),
  ]);
}

/** The quick tier, as a user starts it. */
export const npmTest = (): Suite => ({
  name: 'npm-test',
  command: ['npm', 'test'],
  requires: [networkNamespace],
  verbose: true,
});

/** Suites by group. A group needs no other, so the workflow in `.github` gives each a machine of its own. */
export type Groups = Record<string, Suite[]>;

function slowAreas(): string[] {
  return readdirSync(join(CHECKOUT, 'test/conformance/cases')).filter((area) => !QUICK_AREAS.includes(area));
}

function laterTranscripts(name: string, areas: readonly string[]): Suite[] {
  return LATER_RELEASES.map((release) =>
    dialing(transcripts(`${name}-${release}`, [`--kubernetes-version=${release}`, ...areas])),
  );
}

/** What `.ci/run` adds to `npm test`. Long suites come first, and last those that can use every core. */
export function ciTier(): Groups {
  return {
    edge: sideBySide(25, [...edgeShort(), edgeSmoke()]),
    guards: sideBySide(25, [
      edgeGuards(),
      ...watchesShort(),
      computing(suite('guard-scenarios', vitest(SCENARIO_PROJECTS, ...GUARD_SCENARIOS))),
    ]),
    tools: sideBySide(25, [
      containersShort(),
      suite('upgrade', vitest('upgrade', ...excluding([SLOW_UPGRADE, ...RELEASE_UPGRADES]))),
      ...previewSuites,
      webConsole(excluding(SLOW_CONSOLE)),
      suite('sign-in', vitest('cli', 'sign-in.e2e')),
      suite('kubeconfigs', vitest('cli', 'kubeconfigs.e2e')),
      edgeRollout(),
      { ...suite('prometheus', vitest('monitoring')), requires: [program('prometheus'), program('promtool')] },
    ]),
    api: sideBySide(25, [
      dialing(endToEnd('e2e', excluding([...QUICK_E2E, ...SLOW_E2E]))),
      mostlyWaiting(dialing(transcripts('transcripts-slow', slowAreas()))),
      mostlyWaiting(suite('sleep', node('test/faults/sleep.ts'))),
      suite('auth', node('test/e2e/auth/run.ts')),
      ...select(clientSuites, ['client-node']),
      suite('testing', vitest('cli', 'testing.e2e')),
    ]),
    releases: sideBySide(25, [
      ...laterTranscripts('transcripts', [...QUICK_AREAS, 'authn', 'builtin', 'rest']),
      ...permissionsShort(),
    ]),
    scenarios: sideBySide(25, [
      computing(suite('scenarios', vitest(SCENARIO_PROJECTS, ...excluding([...SLOW_SCENARIOS, ...GUARD_SCENARIOS])))),
      computing(suite('simulation', node('test/faults/simulation/main.ts', '--seeds', '30'))),
      suite(
        'simulation-sqlite',
        node('test/faults/simulation/main.ts', '--sqlite', '--seeds', '10', '--operations', '500'),
      ),
      pairs('pairs', '--sample', '10'),
      suite('edits', node('test/faults/check-edits.ts')),
      ...checks().filter(({ name }) => !QUICK_CHECKS.includes(name)),
    ]),
  };
}

/** What `npm run test:full` adds to the other two tiers. */
export function fullTier(): Groups {
  return {
    slow: sideBySide(120, [
      dialing(endToEnd('e2e-slow', SLOW_E2E)),
      { ...dialing(endToEnd('e2e-loopback', [])), env: { GUNWALE_TRANSPORT: 'loopback' } },
      computing(suite('scenarios-slow', vitest([], ...SLOW_SCENARIOS))),
      ...laterTranscripts('transcripts-slow', slowAreas()),
      { ...webConsole(SLOW_CONSOLE), name: 'console-slow' },
      suite('upgrade-lost-disks', vitest('upgrade', SLOW_UPGRADE)),
      {
        ...suite(
          'upgrade-releases',
          vitest(['upgrade', 'cli'], '--no-file-parallelism', ...RELEASE_UPGRADES, 'released-manual.e2e'),
        ),
        requires: [networkNamespace, helmSource],
        prepare: [node('test/edge/acceptance/install-helm.ts')],
      },
      importFromMock(),
      suite('wrangler-dev', vitest('cli', 'wrangler-dev.e2e')),
      dialing(suite('versions', vitest('cli', 'versions.e2e'))),
      dialing(suite('recovery', vitest('cli', 'recovery.e2e'))),
      { ...suite('mistakes', vitest('cli', 'mistakes.e2e')), requires: [networkNamespace, program('script')] },
      {
        ...suite('providers', vitest('cli', 'providers.e2e')),
        requires: [networkNamespace, program('curl')],
      },
      dialing(suite('portable', vitest('cli', 'portable.e2e'))),
      suite('action', vitest('cli', '/action.e2e')),
      // Not isolated: these install from the npm registry.
      { name: 'package', command: vitest('cli', 'package.e2e') },
      { name: 'package-git', command: vitest('cli', 'package-git.e2e') },
      { name: 'installers', command: vitest('cli', 'installers.e2e'), requires: [networkNamespace] },
      { name: 'action-install', command: vitest('cli', 'action-install.e2e') },
      // It installs from the npm registry, and then isolates each runner.
      { name: 'testing-runners', command: vitest('cli', 'testing-runners.e2e'), requires: [networkNamespace] },
      ...select(clientSuites, ['client-go', 'python', 'operator', 'controller-runtime']),
    ]),
    faults: withTimeout(120, [
      suite('kill', node('test/faults/kill.ts', '--seconds', '40')),
      suite('kill-long', node('test/faults/kill.ts', '--seconds', '120')),
      { ...suite('stall', node('test/faults/stall.ts')), requires: [program('taskset')] },
      suite('kill-storage', node('test/faults/kill-storage.ts')),
      suite('replace', node('test/faults/replace.ts')),
      suite('node-outage', node('test/faults/node-outage.ts')),
      suite('mutations', node('test/faults/mutations.ts')),
      suite('guard-mutations', node('test/faults/guard-mutations.ts')),
      ...oneCoreEach([
        {
          ...suite('operations', vitest([], 'test/unit/management/lifecycle/operations')),
          env: { OPERATION_POINTS: '5' },
        },
        { ...suite('denials', vitest([], 'test/unit/controllers/denials')), env: { DENIALS: 'all' } },
        ...watchesFull(),
        mixed('mixed'),
        mixed('mixed-kill', '--kill'),
        mixed('mixed-processes', '--processes', '3', '--shards', '2'),
        mixed('mixed-processes-kill', '--processes', '3', '--kill'),
        suite('simulation-long', node('test/faults/simulation/main.ts', '--seeds', '1000')),
        suite('simulation-new', node('test/faults/simulation/main.ts', '--random', '--seeds', '300')),
        suite('growth', node('test/faults/growth/main.ts', '--short')),
        suite('growth-sensitivity', node('test/faults/growth/sensitivity.ts')),
      ]),
    ]),
    pairs: sideBySide(120, [
      ...[1, 2, 3, 4].map((part) => pairs(`pairs-${part}`, '--part', `${part}/4`)),
      pairs(
        'operations-upgrade',
        '--upgrade',
        '--only',
        '^(clone|restore|move|add|remove|version|data)',
        '--sample',
        '16',
      ),
      pairs('operations-upgrade-all', '--upgrade'),
      suite('pairs-sensitivity', node('test/faults/pairs/sensitivity.ts')),
    ]),
    'edge-full': withTimeout(120, edgeFull()),
    search: withTimeout(
      120,
      oneCoreEach(
        [1, 2, 3, 4, 5, 6, 7, 8].map((part) =>
          suite(`growth-long-${part}`, node('test/faults/growth/main.ts', '--part', `${part}/8`)),
        ),
      ),
    ),
    reference: withTimeout(120, [
      ...oneCoreEach([
        ...tables,
        dialing(upstreamSuite('manifests')),
        dialing({ ...suite('manifests-rollout', vitest('cli', '/manifests.e2e')), prepare: [downloadManifests] }),
        importFromReference(),
        { ...importFromReference(), name: 'rehearsals', command: vitest('cli', 'import-rehearsals.e2e') },
        ...autoscalerSuites(),
        ...permissionsFull(),
        ...forEachRelease([certificates]),
        ...forEachRelease([dialing(workloadComparison()), deviceComparison()]),
        dialing(workloadMutations()),
      ]),
      {
        name: 'bench',
        command: node('test/bench/compare.ts', '--seconds', '3'),
        requires: [program('go')],
        ...measurement,
      },
    ]),
    upstream: withTimeout(
      120,
      oneCoreEach([
        dialing(upstreamSuite('kubectl', 'all')),
        ...forEachRelease([dialing(upstreamSuite('e2e')), dialing(upstreamSuite('e2e-builtin'))]),
        dialing(upstreamSuite('e2e-beyond')),
      ]),
    ),
    integration: withTimeout(150, integrationSuites()),
    nodes: withTimeout(120, [
      ...containersFull(),
      nodeShort(),
      kubeletComparison(),
      ...nodeClientSuites,
      ...forEachRelease(nodeConformance()),
      copyBenchmark(),
      ingressOnNodes(),
      ingressBenchmark(),
    ]),
  };
}
