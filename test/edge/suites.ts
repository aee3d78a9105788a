/** The suites that run on the edge rig. */

import { installQuietClients } from '../clients/programs.ts';
import { LATER_RELEASES } from '../reference/release.ts';
import { CLI, EXAMPLES, LOCAL, MANAGEMENT, WORKER } from '../runner/areas.ts';
import type { Command } from '../runner/execute.ts';
import { networkNamespace, program, python, type Requirement } from '../runner/requirements.ts';
import { mostlyWaiting, node, type Suite, sharing, suite, vitest } from '../runner/suite.ts';
import { GUARD_SCENARIOS, SUFFIX, testFiles } from '../runner/test-files.ts';
import { applyManifests, downloadManifests } from '../upstream/suites.ts';
import { helmSource, ROLLOUT } from './acceptance/helm.ts';
import { buildPorcupine } from './outages/porcupine.ts';

const SHORT_RTT = ['--rtt', '20'];
const FULL_RTT = ['--rtt', '100'];
const SHORT_TRANSCRIPTS = ['audit', 'authn', 'patch', 'watch'];
const ISOLATED = '--isolate-clusters';
const AGENT = 'test/edge/agent.slow.ts';
const DELETION = 'test/edge/deletion.slow.ts';
/** Features that unit tests cover too, and tests of the rig itself. They tolerate a busy machine. */
const FEATURES = `.feature${SUFFIX.full}`;
/** Files that other suites run, and that run once more with an isolate per cluster. */
const REPEATED_IN_ISOLATES = [
  AGENT,
  '/credentials.',
  '/http-routes.',
  '/ingress.',
  '/ingress-routes.',
  '/quiet-streams.',
  '/revocation.',
  '/rolling-ingress.',
  '/rolling-shards.',
  '/shards.',
  '/spending-limit.',
  '/suspension.',
  '/usage.',
];
const DEPLOYED = [...WORKER, ...CLI];

export function edgeTests(name: string, description: string, filters: readonly string[]): Suite {
  return suite(name, description, DEPLOYED, vitest('edge', ...filters));
}

/** The files, with an isolate per cluster. */
function isolated(name: string, description: string, filters: readonly string[]): Suite {
  return { ...edgeTests(name, description, filters), env: { EDGE_ISOLATE_CLUSTERS: '1' } };
}

export const edgeSmoke = (): Suite => ({
  ...edgeTests('deploy-bundle', 'The deploy bundle starts and serves on the edge rig', ['test/edge/smoke.scenario.ts']),
  covers: [...DEPLOYED, ...LOCAL],
});

export const edgeGuards = (): Suite => ({
  ...edgeTests(
    'edge-guards',
    'The guards of deploy, destroy and revocation hold on the edge rig',
    testFiles('edge', GUARD_SCENARIOS),
  ),
  requires: [networkNamespace, program('script')],
});

export const edgeRollout = (): Suite =>
  clients(
    'edge-rollout',
    'A Helm chart rolls out on simulated nodes on the edge rig',
    [...SHORT_RTT, '--simulated-nodes=3'],
    [ROLLOUT],
  );

export function edgeShort(): Suite[] {
  const others = testFiles('edge', SUFFIX.ci, [edgeSmoke(), edgeGuards()]);
  return [
    mostlyWaiting(
      edgeTests('edge', 'The deploy bundle keeps tenants apart, and survives deploys and lost storage', others),
    ),
    {
      ...suite(
        'egress',
        "A cluster's outbound calls pass the egress service only where allowed",
        ['src/egress', 'src/apiserver', 'src/protocol', ...MANAGEMENT, ...CLI],
        vitest('egress', SUFFIX.ci),
      ),
      requires: [networkNamespace],
    },
    clients('edge-clients', 'kubectl and Helm work on the edge rig', SHORT_RTT),
    mostlyWaiting(
      transcripts(
        'edge-transcripts',
        'Four areas of the transcripts agree on the edge rig',
        SHORT_RTT,
        SHORT_TRANSCRIPTS,
      ),
    ),
  ];
}

/** A rig has one thread, so two fit side by side. */
function edgeShared(): Suite[] {
  return [
    {
      ...edgeTests(
        'edge-features',
        'Each feature works in the deploy bundle, and the rig enforces its rules',
        testFiles('edge', FEATURES),
      ),
      covers: [...DEPLOYED, ...EXAMPLES],
    },
    edgeTests('edge-deploy', 'gunwale deploy works against a mock of Cloudflare', ['test/edge/deploy.slow.ts']),
    edgeTests('edge-deletion', 'A large collection is deleted within the limits of an isolate', [DELETION]),
    isolated('edge-isolated', 'Tenants are kept apart with an isolate per cluster', [
      'test/edge/isolation.scenario.ts',
    ]),
    edgeTests('edge-agent', "A node's agent carries streams through the edge rig", [AGENT]),
    {
      ...edgeTests('edge-nginx', 'Ingress behaves as nginx does', ['test/edge/nginx.slow.ts']),
      requires: [networkNamespace, program('nginx')],
    },
    {
      ...edgeTests('edge-quiet-clients', 'kubectl and four client libraries keep a silent watch', [
        'test/edge/quiet-clients.slow.ts',
      ]),
      covers: [...DEPLOYED, 'test/clients'],
      prepare: installQuietClients,
      requires: [python, ...['go', 'java', 'mvn'].map(program)],
    },
    suite(
      'edge-mutations',
      'The tests on the edge rig find planted leaks between tenants',
      ['src/apiserver', 'src/deployment', 'test/edge'],
      node('test/faults/mutations.ts', '--rig'),
    ),
    clients('edge-clients-far', 'kubectl and Helm work with 100 ms between regions', FULL_RTT),
    clients(
      'edge-rollout-far',
      'A Helm chart rolls out with 100 ms between regions',
      [...FULL_RTT, '--simulated-nodes=3'],
      [ROLLOUT],
    ),
    transcripts('edge-transcripts-all', 'All transcripts agree with 100 ms between regions', FULL_RTT, []),
    ...LATER_RELEASES.map((release) =>
      transcripts(
        `edge-transcripts-${release}`,
        `All transcripts of ${release} agree on the edge rig`,
        [...SHORT_RTT, `--kubernetes-version=${release}`],
        [],
      ),
    ),
    transcripts(
      'edge-transcripts-isolated',
      'All transcripts agree with an isolate per cluster',
      [...SHORT_RTT, ISOLATED],
      [],
    ),
    clients('edge-clients-isolated', 'kubectl and Helm work with an isolate per cluster', [...SHORT_RTT, ISOLATED]),
    isolated(
      'edge-isolated-streams',
      'Streams, credentials and limits work with an isolate per cluster',
      REPEATED_IN_ISOLATES,
    ),
    {
      ...onRig('edge-manifests', "Other projects' install manifests apply on the edge rig", FULL_RTT, applyManifests),
      prepare: [downloadManifests],
    },
  ];
}

export function edgeFull(): Suite[] {
  const shared = edgeShared().map(sharing(1));
  // A file that is only repeated there still needs its plain run.
  const others = testFiles(
    'edge',
    SUFFIX.full,
    shared.filter(({ env }) => env?.EDGE_ISOLATE_CLUSTERS === undefined),
  );
  return [
    ...shared,
    {
      ...edgeTests(
        'edge-slow',
        'The deploy bundle stays within its memory and cost, and survives upgrades and lost regions',
        others,
      ),
      requires: [networkNamespace, program('script')],
    },
    outages('outages', 'Clusters keep their guarantees while each region and class of object fails'),
    outages(
      'outages-isolated',
      'Clusters survive a failed region with an isolate per cluster',
      ISOLATED,
      '--only=all wnam',
    ),
    outages('outages-sensitivity', 'The outages find the faults of 0.2.0', '--released'),
    {
      ...edgeTests('edge-lists-large', 'Lists of 1,000 large Secrets fit in an isolate', ['test/edge/lists.slow.ts']),
      env: { LIST_SECRETS: '1000' },
    },
    ...['pods', 'secrets'].map((kind) => ({
      ...edgeTests(
        `edge-deletion-${kind}`,
        `A very large collection of ${kind} is deleted within the limits of an isolate`,
        [DELETION],
      ),
      env: { COLLECTION: kind },
    })),
  ];
}

function outages(name: string, description: string, ...flags: string[]): Suite {
  const base = suite(name, description, WORKER, node('test/edge/outages/main.ts', ...flags));
  return { ...base, prepare: [buildPorcupine], requires: [networkNamespace, program('go')] };
}

const clientFiles = (): string[] =>
  [SUFFIX.test, SUFFIX.ci].flatMap((suffix) => testFiles('acceptance', suffix)).filter((file) => file !== ROLLOUT);

function clients(name: string, description: string, flags: string[], files = clientFiles()): Suite {
  const base = onRig(name, description, flags, vitest('acceptance', ...files), helmSource);
  return { ...base, prepare: [node('test/edge/acceptance/install-helm.ts')] };
}

function transcripts(name: string, description: string, flags: string[], areas: string[]): Suite {
  const replay = node('test/edge/acceptance/transcripts.ts', ...areas);
  const base = onRig(name, description, [...flags, '--control-loops', 'none'], replay);
  return { ...base, covers: [...WORKER, 'test/conformance'] };
}

function onRig(name: string, description: string, flags: string[], inner: Command, ...requires: Requirement[]): Suite {
  const command = node('test/edge/acceptance/with-rig.ts', ...flags, '--', ...inner);
  return { ...suite(name, description, WORKER, command), requires: [networkNamespace, ...requires] };
}
