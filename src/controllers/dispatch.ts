/** The handlers of the control loops, and how an outbox row reaches them. */

import { controllerUser } from '../apiserver/authn/loopback.ts';
import { runsLoop } from '../apiserver/config/active-loops.ts';
import { runsWorkloads } from '../apiserver/config/fields/workloads.ts';
import type { Config } from '../apiserver/config/index.ts';
import { CONTROL_LOOPS, type ControlLoop, QUEUES, type Queue, type WorkloadQueue } from '../protocol/control-loops.ts';
import { parseControllerWork } from '../protocol/controller-work.ts';
import type { WorkItem } from '../protocol/keyspace.ts';
import { logLimited } from '../protocol/platform-errors.ts';
import { repairAddress } from './address-repair.ts';
import { ApiServices } from './api-services.ts';
import { signClusterInfo } from './bootstrap-signer.ts';
import { cleanBootstrapToken } from './bootstrap-tokens.ts';
import { CertificateRequests } from './certificates.ts';
import { Cluster, type Handler } from './cluster.ts';
import { ClusterRoleAggregation } from './cluster-role-aggregation.ts';
import { type Caller, isConflict, type LoopConnection, SERVER } from './connection.ts';
import { settleDefinition } from './custom-resource-definition.ts';
import { createEphemeralClaims } from './ephemeral-volumes.ts';
import { markDangling } from './flow-schemas.ts';
import { GarbageCollector } from './garbage-collector.ts';
import { cleanLegacyTokens } from './legacy-token-cleaner.ts';
import { syncMigrations } from './migrations/index.ts';
import { NamespaceTermination } from './namespace.ts';
import { fillNamespace } from './namespace-content.ts';
import { annotateNodeTtl } from './node-ttl.ts';
import { type Outcome, type Result, resultOf } from './outcome.ts';
import { cleanPodCertificateRequests } from './pod-certificate-cleaner.ts';
import { collectPods } from './pod-collector.ts';
import { checkPolicyTypes } from './policy-types.ts';
import { syncResourceClaims } from './resource-claims.ts';
import { QuotaRecount } from './resource-quota.ts';
import { resync } from './resync.ts';
import { repairServerObjects } from './server-objects.ts';
import { syncTokenSecrets } from './service-account-tokens.ts';
import { syncServiceCidrs } from './service-cidrs.ts';
import { protectAttributesClass, protectClaim, protectVolume, updateVolumePhase } from './storage.ts';
import type { Pause } from './task.ts';
import { publishTrustBundle } from './trust-bundle-publisher.ts';
import type { Row } from './work-queue.ts';
import { runWorkloadController } from './workloads/index.ts';

type Step = (item: string, connection: LoopConnection, pause: Pause) => Promise<Outcome>;

function stepOf(handler: Handler, caller?: Caller): Step {
  return async (item, connection, pause) => (await handler(new Cluster(connection, pause, caller), item)) ?? 'done';
}

const asAccount = (account: string): Caller => ({ user: controllerUser(account) });

/** Loops that share a queue run in this order. Workload controllers have their handlers in `workloads/index.ts`. */
const handlers: Record<Exclude<ControlLoop['name'], WorkloadQueue>, Step> = {
  customresourcedefinition: settleDefinition,
  flowschema: markDangling,
  apiservice: (item, connection) => new ApiServices(connection).handle(item),
  'server-objects': stepOf((cluster) => repairServerObjects(cluster, 'edit'), SERVER),
  resync: stepOf(resync, SERVER),
  'ipaddress-repair': stepOf(repairAddress, SERVER),
  namespace: (item, connection, pause) => new NamespaceTermination(connection, pause).handle(item),
  serviceaccount: (item, connection) => fillNamespace('serviceaccount', item, connection),
  'root-ca-cert-publisher': (item, connection) => fillNamespace('root-ca-cert-publisher', item, connection),
  'garbage-collector': async (item, connection, pause) => (await GarbageCollector.open(connection, pause)).handle(item),
  'clusterrole-aggregation': (_item, connection) => new ClusterRoleAggregation(connection).handle(),
  resourcequota: (item, connection, pause) => new QuotaRecount(connection, pause).handle(item),
  'validatingadmissionpolicy-status': checkPolicyTypes,
  csr: (item, connection) => new CertificateRequests(connection).handle(item),
  tokencleaner: cleanBootstrapToken,
  bootstrapsigner: stepOf(signClusterInfo),
  'serviceaccount-token': stepOf(syncTokenSecrets),
  'legacy-service-account-token-cleaner': stepOf(cleanLegacyTokens),
  'pvc-protection': stepOf(protectClaim),
  'persistentvolume-phase': stepOf(updateVolumePhase),
  'pv-protection': stepOf(protectVolume),
  'volumeattributesclass-protection': stepOf(protectAttributesClass),
  'ephemeral-volume': stepOf(createEphemeralClaims),
  'resource-claim': stepOf(syncResourceClaims),
  'service-cidr': stepOf(syncServiceCidrs),
  podgc: stepOf(collectPods),
  ttl: stepOf(annotateNodeTtl),
  'clustertrustbundle-publisher': stepOf(
    publishTrustBundle,
    asAccount('kube-apiserver-serving-clustertrustbundle-publisher'),
  ),
  'podcertificaterequest-cleaner': stepOf(cleanPodCertificateRequests, asAccount('podcertificaterequestcleaner')),
  'storage-version-migrator': stepOf(syncMigrations, asAccount('storage-version-migrator-controller')),
};
const RUN_ORDER = Object.keys(handlers);

const IN_RUN_ORDER = CONTROL_LOOPS.toSorted((a, b) => RUN_ORDER.indexOf(a.name) - RUN_ORDER.indexOf(b.name));
const LOOPS_BY_QUEUE: ReadonlyMap<Queue, readonly ControlLoop[]> = new Map(
  QUEUES.map((queue) => [queue, IN_RUN_ORDER.filter((loop) => loop.queues.some((name) => name === queue))]),
);

function isOn(loop: ControlLoop, config: Config): boolean {
  if (loop.kind === 'workload') return runsWorkloads(config);
  return loop.kind === 'server' || runsLoop(config, loop.name);
}

function enabledLoops(queue: Queue, config: Config): ControlLoop[] {
  return LOOPS_BY_QUEUE.get(queue)!.filter((loop) => isOn(loop, config));
}

function run(loop: ControlLoop, ...args: Parameters<Step>): Promise<Outcome> {
  return loop.kind === 'workload' ? runWorkloadController(loop.name, ...args) : handlers[loop.name](...args);
}

/** None for the rows of Clusters, which have their own scheduler. */
export function rowOf({ id, loop, item }: WorkItem & { id: number }): Row[] {
  const work = parseControllerWork({ loop, item });
  if (work !== undefined) return [{ id, loop: work.controller, item: work.subject, at: work.notBefore }];
  return loop === 'cluster' ? [] : [{ id, loop, item }];
}

export async function handleRow(
  { loop, item, at = 0 }: Row,
  connection: LoopConnection,
  pause: Pause,
): Promise<Result> {
  const enabled = enabledLoops(loop, connection.config);
  const wait = at - connection.now().getTime();
  if (wait > 0 && enabled.length > 0) return resultOf([{ again: wait }]);
  const outcomes: Outcome[] = [];
  for (const step of enabled) {
    try {
      outcomes.push(await run(step, item, connection, pause));
    } catch (error) {
      if (!isConflict(error))
        logLimited('control loop', `${step.name}: ${item}: ${error instanceof Error ? error.message : error}`);
      outcomes.push('failed');
    }
  }
  return resultOf(connection.run?.failed ? [...outcomes, 'failed'] : outcomes);
}
