/** The suites that run on the edge rig. */

import { installQuietClients } from '../clients/programs.ts';
import { LATER_RELEASES } from '../reference/release.ts';
import type { Command } from '../runner/execute.ts';
import { networkNamespace, program, python, type Requirement } from '../runner/requirements.ts';
import { mostlyWaiting, node, type Suite, sharing, vitest } from '../runner/suite.ts';
import { applyManifests, downloadManifests } from '../upstream/suites.ts';
import { helmSource, ROLLOUT } from './acceptance/helm.ts';
import { buildPorcupine } from './outages/porcupine.ts';

const SHORT_RTT = ['--rtt', '20'];
const FULL_RTT = ['--rtt', '100'];
const SHORT_TRANSCRIPTS = ['audit', 'authn', 'patch', 'watch'];
/** Long files, with a suite each. */
const [DEPLOY, DELETION] = ['test/edge/deploy.slow.ts', 'test/edge/deletion.slow.ts'];
/** Files for the full tier: they fill an isolate's memory, or wait for hibernation and compaction. */
const SLOW = [
  'alarms',
  'cost',
  'deploy-account',
  'deploy-settings',
  'deploy-upgrade',
  'destroy',
  'doctor',
  'doctor-edge',
  'doctor-full',
  'first-command',
  'indexes',
  'jurisdiction',
  'lists',
  'outbound',
  'region-loss',
  'devices',
  'replica-memory',
  'replication',
  'rolling-agent',
  'rolling-ingress',
  'rolling-previous',
  'rolling-regions',
  'rolling-replace',
  'rolling-shards',
  'staleness',
  'started-by-id',
  'usage-price',
  'watch-count',
  'watch-memory',
  'workers-logs',
  'write-memory',
].map((name) => `test/edge/${name}.edge.ts`);
const GUARDS = ['deploy-guards', 'destroy-guards', 'revocation'].map((name) => `test/edge/${name}.edge.ts`);
const SMOKE = 'test/edge/smoke.scenario.ts';
/** Also for the full tier: features that unit tests cover too, and tests of the rig itself. */
const FEATURES = [
  'aborted-lists',
  'bookmarks',
  'cluster-isolates',
  'command',
  'controller-limits',
  'credentials',
  'deleted-cluster',
  'encryption',
  'ingress',
  'ingress-routes',
  'lifecycle',
  'limit-rules',
  'limits',
  'placement',
  'provider-outage',
  'quiet-streams',
  'quota',
  'repair',
  'rig-hosts',
  'rules',
  'settings',
  'shards',
  'simulation',
  'snapshots',
  'spending-limit',
  'suspension',
  'telemetry',
  'tenants',
  'usage',
  'versions',
].map((name) => `test/edge/${name}.edge.ts`);
const ISOLATION = 'test/edge/isolation.scenario.ts';
const ISOLATED = '--isolate-clusters';
const AGENT = 'test/edge/agent.slow.ts';
const NGINX = 'test/edge/nginx.slow.ts';
const QUIET_CLIENTS = 'test/edge/quiet-clients.slow.ts';

export function edgeTests(filters: readonly string[] = []): Suite {
  return { name: 'edge', command: vitest('edge', ...filters), isolate: true };
}

/** The files, with an isolate per cluster. */
function isolated(name: string, files: readonly string[]): Suite {
  return { ...edgeTests(files), name, env: { EDGE_ISOLATE_CLUSTERS: '1' } };
}

export const edgeSmoke = (): Suite => ({ ...edgeTests([SMOKE]), name: 'deploy-bundle' });

export const edgeGuards = (): Suite => ({
  ...edgeTests(GUARDS),
  name: 'edge-guards',
  requires: [networkNamespace, program('script')],
});

export const edgeRollout = (): Suite => clients('edge-rollout', [...SHORT_RTT, '--simulated-nodes=3'], ROLLOUT);

export function edgeShort(): Suite[] {
  return [
    mostlyWaiting(
      edgeTests(
        [SMOKE, DEPLOY, DELETION, AGENT, NGINX, QUIET_CLIENTS, ...GUARDS, ...SLOW, ...FEATURES].map(
          (file) => `--exclude=${file}`,
        ),
      ),
    ),
    {
      name: 'egress',
      command: vitest('egress'),
      isolate: true,
      requires: [networkNamespace],
    },
    clients('edge-clients', SHORT_RTT),
    mostlyWaiting(transcripts('edge-transcripts', SHORT_RTT, SHORT_TRANSCRIPTS)),
  ];
}

/** A rig has one thread, so two fit side by side. */
function edgeShared(): Suite[] {
  return [
    { ...edgeTests(FEATURES), name: 'edge-features' },
    { ...edgeTests([DEPLOY]), name: 'edge-deploy' },
    { ...edgeTests([DELETION]), name: 'edge-deletion' },
    isolated('edge-isolated', [ISOLATION]),
    { ...edgeTests([AGENT]), name: 'edge-agent' },
    { ...edgeTests([NGINX]), name: 'edge-nginx', requires: [networkNamespace, program('nginx')] },
    {
      ...edgeTests([QUIET_CLIENTS]),
      name: 'edge-quiet-clients',
      prepare: installQuietClients,
      requires: [python, ...['go', 'java', 'mvn'].map(program)],
    },
    { name: 'edge-mutations', command: node('test/faults/mutations.ts', '--rig'), isolate: true },
    clients('edge-clients-far', FULL_RTT),
    clients('edge-rollout-far', [...FULL_RTT, '--simulated-nodes=3'], ROLLOUT),
    transcripts('edge-transcripts-all', FULL_RTT, []),
    ...LATER_RELEASES.map((release) =>
      transcripts(`edge-transcripts-${release}`, [...SHORT_RTT, `--kubernetes-version=${release}`], []),
    ),
    transcripts('edge-transcripts-isolated', [...SHORT_RTT, ISOLATED], []),
    clients('edge-clients-isolated', [...SHORT_RTT, ISOLATED]),
    isolated('edge-isolated-streams', [
      AGENT,
      'credentials.edge',
      'ingress.edge',
      'ingress-routes.edge',
      'quiet-streams.edge',
      'revocation.edge',
      'shards.edge',
      'spending-limit.edge',
      'suspension.edge',
      'usage.edge',
    ]),
    { ...onRig('edge-manifests', FULL_RTT, applyManifests), prepare: [downloadManifests] },
  ];
}

export function edgeFull(): Suite[] {
  return [
    ...edgeShared().map(sharing(1)),
    { ...edgeTests(SLOW), name: 'edge-slow', requires: [networkNamespace, program('script')] },
    outages('outages'),
    outages('outages-isolated', ISOLATED, '--only=all wnam'),
    outages('outages-sensitivity', '--released'),
    { ...edgeTests(['lists.edge']), name: 'edge-lists-large', env: { LIST_SECRETS: '1000' } },
    { ...edgeTests(['deletion.edge']), name: 'edge-deletion-pods', env: { COLLECTION: 'pods' } },
    { ...edgeTests(['deletion.edge']), name: 'edge-deletion-secrets', env: { COLLECTION: 'secrets' } },
  ];
}

function outages(name: string, ...flags: string[]): Suite {
  const command = node('test/edge/outages/main.ts', ...flags);
  return { name, command, isolate: true, prepare: [buildPorcupine], requires: [networkNamespace, program('go')] };
}

function clients(name: string, flags: string[], filter = `--exclude=${ROLLOUT}`): Suite {
  const suite = onRig(name, flags, vitest('acceptance', filter), helmSource);
  return { ...suite, prepare: [node('test/edge/acceptance/install-helm.ts')] };
}

function transcripts(name: string, flags: string[], areas: string[]): Suite {
  return onRig(name, [...flags, '--control-loops', 'none'], node('test/edge/acceptance/transcripts.ts', ...areas));
}

function onRig(name: string, flags: string[], inner: Command, ...requires: Requirement[]): Suite {
  const command = node('test/edge/acceptance/with-rig.ts', ...flags, '--', ...inner);
  return { name, command, isolate: true, requires: [networkNamespace, ...requires] };
}
