/** Sorts the unit test files into vitest's projects. */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

/**
 * What `npm test` leaves to CI: most files that take more than two seconds of CPU time. They hold scenarios, crash tables
 * and long searches, or start many processes.
 */
const SCENARIOS: Readonly<Record<string, string>> = {
  apiserver:
    'admission/quota admission/reference/recorded admission/work-limit app/fuzz app/inherited-keys audit/limits authn/jwt authn/reviews/reviews authn/tokens authz/rbac.property discovery/openapi-large flowcontrol/shares ingress/pods policy/failed-revocation proxy/streams registry/delete-at-limit registry/object-size registry/streamed-lists releases-side-by-side values/reference',
  'apiserver/tenants/encryption': 'migration root-key',
  cli: 'deploy/plan deploy/target mistakes program server-certificates sign-in',
  controllers:
    'denials/ certificate-identities certificate-signer certificates computation direct-calls generations independence large-collections migrations obstacles server-objects set-aside storage tokens write-limit',
  'controllers/workloads':
    'apps-trouble attachments autoscaler backlog chosen-failures cron-jobs deployments device-taints devices devices-seeded devices-trouble disruption endpoints failover-under-limit growth jobs jobs-trouble kubelet labelled-nodes node-lifecycle node-trouble ordinary-cluster pacing pod-cost releases replica-state scheduler scheduler-kept scheduler-trouble simulated-claims simulated-metrics simulated-nodes simulated-peers slice-replanning stateful-sets volumes',
  deployment: 'eviction isolate-gate routing',
  'durable-objects/keyspace': 'damage label-index list-costs state storage watch-dispatch',
  'durable-objects/raft': 'simulation',
  'durable-objects/replica':
    'cold-start cost deferral elections finding-a-group impaired limits loops-failover move quorum-loss recovery renewals replace round-trips shared-entries state-transfer',
  harness: 'checks edits growth-search progress regex-check resume runner simulation-replay',
  keyspace: 'bootstrap shared-watches watch-budget',
  local:
    'check pki/legacy-tokens pki/serving pki/token-flags terminal tls-proxy/front tls-proxy/front-clients tls-proxy/shared-requests',
  machinery:
    'apply/server-side-apply cel/parser.property cel/stored-settings cel/work-limit codec/cost codec/protobuf codec/stored-protobuf codec/yaml extensions/limits',
  management: 'backup/ kubeconfig-secret/ overlaps/ snapshots/ versions/ login node-hosts rollback shards sign-in',
  'management/lifecycle':
    'guards/ operations/ bootstrap controller dispatch jurisdiction limits lost-storage names owners quotas restrictions stored-expressions supersession suspension',
  'management/settings': 'protections',
  'management/usage': 'api',
  protocol: 'wire-frames.property',
};

/** The files and folders above, as the starts of paths. */
const SCENARIO_PATHS: readonly string[] = Object.entries(SCENARIOS).flatMap(([folder, names]) =>
  names.split(' ').map((name) => `${folder}/${name}${name.endsWith('/') ? '' : '.test.ts'}`),
);

/** A file that replaces modules needs Vite's module loader, and a process of its own. */
const REPLACES_MODULES = /\bvi\.(?:mock|doMock|resetModules)\(/;

/** The fast tests of guards run in `npm test`, whatever their folder. */
const isScenario = (file: string): boolean =>
  !file.endsWith('.guards.test.ts') && SCENARIO_PATHS.some((path) => file.startsWith(path));

export type UnitProject = `${'unit' | 'scenarios'}${'' | '-isolated'}`;

function projectOf(file: string): UnitProject {
  const tier = isScenario(file) ? 'scenarios' : 'unit';
  return REPLACES_MODULES.test(readFileSync(join(import.meta.dirname, file), 'utf8')) ? `${tier}-isolated` : tier;
}

const files = globSync('**/*.test.ts', { cwd: import.meta.dirname }).map((file) => file.replaceAll('\\', '/'));
const byProject = Map.groupBy(files, projectOf);

/** Relative to the checkout. */
export const filesOf = (project: UnitProject): string[] =>
  (byProject.get(project) ?? []).map((file) => `test/unit/${file}`);
