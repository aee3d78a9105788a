import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { clientSuites, nodeClientSuites } from '../clients/suites.ts';
import { containersFull, containersShort } from '../containers/suites.ts';
import { cliFull, cliShort, cliSuite, testingSuite } from '../e2e/cli/suites.ts';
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
import { gatewayConformance } from '../upstream/gateway/suite.ts';
import { integrationSuites } from '../upstream/integration/suites.ts';
import { permissionsFull, permissionsShort } from '../upstream/permissions/suites.ts';
import {
  deviceComparison,
  downloadManifests,
  importFromMock,
  importsFromReference,
  upstreamSuite,
  workloadComparison,
  workloadMutations,
} from '../upstream/suites.ts';
import {
  ACTION,
  API,
  CHECKS,
  CLI,
  CONTROLLERS,
  EXAMPLES,
  LOCAL,
  MANAGEMENT,
  MANUAL,
  STORAGE,
  WORKER,
} from './areas.ts';
import { checks } from './check.ts';
import { chromium } from './chromium.ts';
import { CHECKOUT } from './execute.ts';
import { networkNamespace, program } from './requirements.ts';
import {
  computing,
  dialing,
  measurement,
  mostlyWaiting,
  node,
  type Suite,
  select,
  sharing,
  suite,
  vitest,
  withCluster,
} from './suite.ts';
import { GUARD_SCENARIOS, SUFFIX, type Tier, testFiles, UNIT } from './test-files.ts';

/** What `npm test` runs of the checks and transcripts. The CI tier runs all the others. */
const QUICK_CHECKS = ['lint', 'types', 'types-console'];
const QUICK_AREAS = ['bootstrap', 'discovery', 'negotiation', 'patch'];
/** The transcripts that CI runs on later releases too. */
const RELEASE_AREAS = [...QUICK_AREAS, 'authn', 'builtin', 'rest'];

const SERVER = [...WORKER, ...LOCAL];
const PROCESSES = [...STORAGE, ...LOCAL];
const LIFECYCLE = [...STORAGE, ...MANAGEMENT];
const IN_MEMORY = [...SERVER, ...CLI, ...EXAMPLES];
const RELEASED = [...SERVER, ...MANUAL, ...ACTION, 'src/testing', 'src/egress', 'CHANGELOG.md'];

/** The names of suites that another has absorbed still select that one. */
const MERGED: ReadonlyMap<string, string> = new Map([
  ['kill-long', 'kill'],
  ['operations-upgrade-all', 'operations-upgrade'],
]);

export const currentName = (name: string): string => MERGED.get(name) ?? name;

/** Makes suites of a program in test/faults. */
const faults =
  (file: string, covers: Suite['covers']) =>
  (name: string, description: string, ...args: string[]): Suite =>
    suite(name, description, covers, node(`test/faults/${file}`, ...args));

const simulation = faults('simulation/main.ts', LIFECYCLE);
const mixed = faults('mixed/main.ts', [...LIFECYCLE, ...LOCAL]);
const pairs = faults('pairs/main.ts', LIFECYCLE);
const growth = faults('growth/main.ts', [...API, ...CONTROLLERS, ...MANAGEMENT]);

const always = (base: Suite): Suite => ({ ...base, covers: 'always' });

const unitTests = (name: string, description: string, filters: readonly string[], covers = IN_MEMORY): Suite =>
  suite(name, description, covers, vitest(UNIT, ...filters));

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
export function transcripts(name: string, description: string, args: readonly string[]): Suite {
  const { server = [], replay = [] } = Object.groupBy(args, (arg) =>
    arg.startsWith('--kubernetes-version=') ? 'server' : 'replay',
  );
  const command = withCluster(['--control-loops', 'none', ...server], node('test/conformance/as-admin.ts', ...replay));
  return suite(name, description, [...API, ...LOCAL, 'src/keyspace', 'test/conformance'], command);
}

export function endToEnd(name: string, description: string, args: readonly string[]): Suite {
  const covers = [...SERVER, ...CLI, 'docs/gitops.md', 'docs/clusters.md'];
  return suite(name, description, covers, withCluster([], vitest('e2e', ...args)));
}

export function webConsole(name: string, description: string, filters: readonly string[]): Suite {
  const base = suite(name, description, ['src/console', 'src/apiserver', ...MANAGEMENT], vitest('console', ...filters));
  return dialing({ ...base, requires: [chromium, program('script')] });
}

/** `npm test`: needs only Node.js and the checkout. */
export function quickTier(): Suite[] {
  return sideBySide(30, [
    computing(unitTests('unit', 'Each module works, and so does the whole API in memory', [SUFFIX.test])),
    transcripts('transcripts', "Responses equal kube-apiserver's in four quick areas", QUICK_AREAS),
    endToEnd('kubectl', 'kubectl works against a local server', [SUFFIX.test]),
    ...select(checks(), QUICK_CHECKS),
  ]).map(always);
}

/** The quick tier, as a user starts it. */
export const npmTest = (): Suite => ({
  name: 'npm-test',
  description: 'npm test passes as a user starts it',
  covers: 'always',
  command: ['npm', 'test'],
  requires: [networkNamespace],
  verbose: true,
});

/** Suites by group. A group needs no other, so the workflow in `.github` gives each a machine of its own. */
export type Groups = Record<string, Suite[]>;

function areasExcept(areas: readonly string[]): string[] {
  return readdirSync(join(CHECKOUT, 'test/conformance/cases')).filter((area) => !areas.includes(area));
}

function laterTranscripts(name: string, which: string, areas: readonly string[]): Suite[] {
  return LATER_RELEASES.map((release) => {
    const description = `Responses equal those of kube-apiserver ${release} in ${which}`;
    return dialing(transcripts(`${name}-${release}`, description, [`--kubernetes-version=${release}`, ...areas]));
  });
}

/** What `.ci/run` adds to `npm test`. Long suites come first, and last those that can use every core. */
export function ciTier(): Groups {
  const guardScenarios = unitTests(
    'guard-scenarios',
    'The guards of management hold in races and long scenarios',
    testFiles(UNIT, GUARD_SCENARIOS),
    [...LIFECYCLE, ...API],
  );
  return {
    edge: sideBySide(25, [...edgeShort(), edgeSmoke()]),
    guards: sideBySide(25, [edgeGuards(), ...watchesShort(), computing(guardScenarios)]),
    tools: sideBySide(25, [
      containersShort(),
      suite(
        'upgrade',
        "Each release's data still opens, and its commands, flags and exports remain",
        RELEASED,
        vitest('upgrade', SUFFIX.ci),
      ),
      ...cliShort(),
      webConsole('console', 'The console shows the overview and Ingresses in Chromium, and keeps users apart', [
        SUFFIX.ci,
      ]),
      edgeRollout(),
      {
        ...suite(
          'prometheus',
          'A real Prometheus scrapes a cluster',
          ['src/apiserver', 'durable-objects/telemetry', 'docs', ...MANAGEMENT],
          vitest('monitoring', SUFFIX.ci),
        ),
        requires: [program('prometheus'), program('promtool')],
      },
    ]),
    api: sideBySide(25, [
      dialing(endToEnd('e2e', 'A local server handles requests, TLS, webhooks, streams and its flags', [SUFFIX.ci])),
      mostlyWaiting(
        dialing(
          transcripts(
            'transcripts-slow',
            "Responses equal kube-apiserver's in the other areas",
            areasExcept(QUICK_AREAS),
          ),
        ),
      ),
      mostlyWaiting(
        faults('sleep.ts', [...PROCESSES, ...CONTROLLERS])(
          'sleep',
          'Idle replicas hibernate and wake without a watcher noticing',
        ),
      ),
      suite(
        'auth',
        'OpenID, webhooks, a front proxy and exec plugins authenticate users',
        ['src/apiserver', ...LOCAL],
        node('test/e2e/auth/run.ts'),
      ),
      ...select(clientSuites, ['client-node']),
      testingSuite(),
    ]),
    releases: sideBySide(25, [...laterTranscripts('transcripts', 'seven areas', RELEASE_AREAS), ...permissionsShort()]),
    scenarios: sideBySide(25, [
      computing(
        unitTests(
          'scenarios',
          'The longer unit tests pass: scenarios, crash tables and searches',
          testFiles(UNIT, SUFFIX.ci, [guardScenarios]),
        ),
      ),
      computing(
        simulation(
          'simulation',
          'Replicas are safe and linearizable under simulated faults, for 30 seeds',
          '--seeds',
          '30',
        ),
      ),
      simulation(
        'simulation-sqlite',
        'Replicas are safe under simulated faults on real SQLite',
        '--sqlite',
        '--seeds',
        '10',
        '--operations',
        '500',
      ),
      pairs('pairs', 'Ten pairs of overlapping management operations lose nothing', '--sample', '10'),
      faults('check-edits.ts', 'always')('edits', 'Every mutation still applies, and names a test that exists'),
      ...checks().filter(({ name }) => !QUICK_CHECKS.includes(name)),
    ]),
  };
}

function slowUpgrades(): Suite[] {
  const lostDisks = suite(
    'upgrade-lost-disks',
    "A release's data survives the loss of disks after the upgrade",
    [...LIFECYCLE, ...LOCAL],
    vitest('upgrade', 'test/upgrade/lost-disks.slow.ts'),
  );
  const files = [...testFiles('upgrade', SUFFIX.full, [lostDisks]), 'test/e2e/cli/released-manual.slow.ts'];
  return [
    lostDisks,
    {
      ...suite(
        'upgrade-releases',
        'Deployments, nodes and manuals of earlier releases keep working, and rollbacks work',
        RELEASED,
        vitest(['upgrade', 'cli'], '--no-file-parallelism', ...files),
      ),
      requires: [networkNamespace, helmSource],
      prepare: [node('test/edge/acceptance/install-helm.ts'), node('test/support/shipped-node/prepare.ts')],
    },
  ];
}

/** What `npm run test:full` adds to the other two tiers. */
export function fullTier(): Groups {
  return {
    slow: sideBySide(120, [
      dialing(endToEnd('e2e-slow', 'A local server handles lost storage, shards, slow peers and hangs', [SUFFIX.full])),
      {
        ...dialing(endToEnd('e2e-loopback', 'All end-to-end tests pass without Unix sockets', [])),
        covers: LOCAL,
        env: { GUNWALE_TRANSPORT: 'loopback' },
      },
      computing(unitTests('scenarios-slow', 'The longest unit tests pass', [SUFFIX.full], [...IN_MEMORY, ...CHECKS])),
      ...laterTranscripts('transcripts-slow', 'the other areas', areasExcept(RELEASE_AREAS)),
      webConsole('console-slow', 'The console signs in, and manages clusters, their contents and replicas', [
        SUFFIX.full,
      ]),
      ...slowUpgrades(),
      importFromMock(),
      ...cliFull(),
      ...select(clientSuites, ['client-go', 'python', 'operator', 'controller-runtime']),
    ]),
    faults: withTimeout(120, [
      faults('kill.ts', PROCESSES)(
        'kill',
        'Requests and watches are linearizable while real processes are killed',
        '--seconds',
        '120',
      ),
      {
        ...faults('stall.ts', PROCESSES)('stall', 'A stall of 8 s costs at most one election, and no write'),
        requires: [program('taskset')],
      },
      faults('kill-storage.ts', PROCESSES)('kill-storage', 'Killing processes during compaction loses nothing'),
      faults('replace.ts', [...LIFECYCLE, ...LOCAL])(
        'replace',
        'Lost disks are replaced without losing an acknowledged write',
      ),
      faults('node-outage.ts', [...PROCESSES, ...CONTROLLERS])(
        'node-outage',
        'Nodes and lease holders lose nothing by an outage of the server',
      ),
      faults('mutations.ts', WORKER)('mutations', 'A seed or a unit test notices each planted fault'),
      faults('guard-mutations.ts', [...IN_MEMORY, ...ACTION, 'src/egress', 'src/console', 'src/testing', 'test/unit'])(
        'guard-mutations',
        'The test of each guard fails without that guard',
      ),
      ...oneCoreEach([
        {
          ...unitTests(
            'operations',
            'Each management operation survives a crash at five of its storage calls',
            ['test/unit/management/lifecycle/operations/'],
            LIFECYCLE,
          ),
          env: { OPERATION_POINTS: '5' },
        },
        {
          ...unitTests(
            'denials',
            'Controllers recover from every form of denial of their writes',
            ['test/unit/controllers/denials/'],
            [...CONTROLLERS, 'src/apiserver'],
          ),
          env: { DENIALS: 'all' },
        },
        ...watchesFull(),
        mixed('mixed', 'Clients lose nothing during moves, repairs, clones, rotations and restores'),
        mixed('mixed-kill', 'Clients lose nothing when SIGKILL interrupts those operations', '--kill'),
        mixed(
          'mixed-processes',
          'Clients lose nothing during operations on three processes and two shards',
          '--processes',
          '3',
          '--shards',
          '2',
        ),
        mixed(
          'mixed-processes-kill',
          'Clients lose nothing when one of three processes is killed during operations',
          '--processes',
          '3',
          '--kill',
        ),
        simulation('simulation-long', 'Replicas are safe and linearizable for 1,000 fixed seeds', '--seeds', '1000'),
        simulation(
          'simulation-new',
          'Replicas are safe and linearizable for 300 new seeds',
          '--random',
          '--seeds',
          '300',
        ),
        growth(
          'growth',
          'Cost grows no faster than size, for a sample of requests and the known regressions',
          '--short',
        ),
        faults('growth/sensitivity.ts', [])(
          'growth-sensitivity',
          'The growth search finds the faults of earlier commits',
        ),
      ]),
    ]),
    pairs: sideBySide(120, [
      ...[1, 2, 3, 4].map((part) =>
        pairs(
          `pairs-${part}`,
          `No pair of overlapping management operations loses anything (part ${part} of 4)`,
          '--part',
          `${part}/4`,
        ),
      ),
      pairs('operations-upgrade', 'This code finishes each operation that 0.3.0 began', '--upgrade'),
      pairs(
        'operations-upgrade-0.4.0',
        'This code finishes each operation that 0.4.0 began',
        '--upgrade',
        '--from',
        '0.4.0',
      ),
      faults('pairs/sensitivity.ts', [])('pairs-sensitivity', 'The pairs of operations find the faults of 0.3.0'),
    ]),
    'edge-full': withTimeout(120, edgeFull()),
    search: withTimeout(
      120,
      oneCoreEach(
        [1, 2, 3, 4, 5, 6, 7, 8].map((part) =>
          growth(
            `growth-long-${part}`,
            `No request's cost grows faster than its size (part ${part} of 8)`,
            '--part',
            `${part}/8`,
          ),
        ),
      ),
    ),
    reference: withTimeout(120, [
      ...oneCoreEach([
        ...tables,
        dialing(upstreamSuite('manifests')),
        dialing({
          ...cliSuite(
            'manifests-rollout',
            "Other projects' workloads become ready on simulated nodes",
            [...API, ...CONTROLLERS],
            'manifests.slow.ts',
          ),
          prepare: [downloadManifests],
        }),
        ...importsFromReference(),
        ...autoscalerSuites(),
        ...permissionsFull(),
        ...forEachRelease([certificates]),
        ...forEachRelease([dialing(workloadComparison()), deviceComparison()]),
        dialing(workloadMutations()),
      ]),
      {
        name: 'bench',
        description: 'Measures a local server against kube-apiserver',
        covers: [],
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
        gatewayConformance,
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

/** Every suite, with the first tier that runs it. */
export function allSuites(): (Suite & { tier: Tier })[] {
  const inTier = (tier: Tier, groups: Groups): (Suite & { tier: Tier })[] =>
    Object.values(groups).flatMap((suites) => suites.map((base) => ({ ...base, tier })));
  return [...inTier('test', { unit: quickTier() }), ...inTier('ci', ciTier()), ...inTier('full', fullTier())];
}
