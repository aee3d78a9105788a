/** The handlers of the control loops, and how an outbox row reaches them. */

import { controllerUser } from '../apiserver/authn/loopback.ts';
import { runsLoop } from '../apiserver/config/active-loops.ts';
import { runsWorkloads } from '../apiserver/config/fields/workloads.ts';
import type { Config } from '../apiserver/config/index.ts';
import { KUBELET } from '../apiserver/resources/pod-warnings.ts';
import { logLimited } from '../protocol/platform-errors.ts';
import { CONTROL_LOOPS, type ControlLoop, QUEUES, type Queue } from '../protocol/services/control-loops.ts';
import { parseControllerWork, URGENT } from '../protocol/services/controller-work.ts';
import type { WorkItem } from '../protocol/storage/keyspace.ts';
import { repairAddress } from './address-repair.ts';
import { syncApiService } from './api-services.ts';
import { signClusterInfo } from './bootstrap-signer.ts';
import { cleanBootstrapToken } from './bootstrap-tokens.ts';
import { syncCertificateRequest } from './certificates.ts';
import { aggregateClusterRoles } from './cluster-role-aggregation.ts';
import { settleDefinition } from './custom-resource-definition.ts';
import { createEphemeralClaims } from './ephemeral-volumes.ts';
import { markDangling } from './flow-schemas.ts';
import { collectGarbage } from './garbage-collector.ts';
import { publishIngress } from './ingresses.ts';
import { cleanLegacyTokens } from './legacy-token-cleaner.ts';
import { syncMigrations } from './migrations/index.ts';
import { terminateNamespace } from './namespace.ts';
import { fillNamespace } from './namespace-content.ts';
import { annotateNodeTtl } from './node-ttl.ts';
import { cleanPodCertificateRequests } from './pod-certificate-cleaner.ts';
import { collectPods } from './pod-collector.ts';
import { checkPolicyTypes } from './policy-types.ts';
import { syncResourceClaims } from './resource-claims.ts';
import { recountQuotas } from './resource-quota.ts';
import { resync } from './resync.ts';
import { failedAs, isLostRace } from './runtime/api-error.ts';
import { ControllerClient } from './runtime/client.ts';
import { SERVER } from './runtime/connection.ts';
import { type Controller, retryingConflicts } from './runtime/controller.ts';
import { type Outcome, type Result, resultOf } from './runtime/outcome.ts';
import type { RunConnection } from './runtime/run.ts';
import type { Pause } from './runtime/task.ts';
import type { Row } from './runtime/work-queue.ts';
import { repairServerObjects } from './server-objects.ts';
import { syncTokenSecrets } from './service-account-tokens.ts';
import { syncServiceCidrs } from './service-cidrs.ts';
import { markStoppedNodes } from './stopped-nodes.ts';
import { protectAttributesClass, protectClaim, protectVolume, updateVolumePhase } from './storage.ts';
import { publishTrustBundle } from './trust-bundle-publisher.ts';
import { workloadControllers } from './workloads/index.ts';
import { isHeld } from './workloads/standby.ts';

/** Loops that share a queue run in this order. */
export const controllers: Record<ControlLoop['name'], Controller> = {
  customresourcedefinition: { run: settleDefinition },
  flowschema: { run: markDangling },
  apiservice: { ...SERVER, run: syncApiService },
  'server-objects': { ...SERVER, run: (cluster) => repairServerObjects(cluster, 'edit') },
  resync: { ...SERVER, run: resync },
  'ipaddress-repair': { ...SERVER, run: repairAddress },
  ingress: { ...SERVER, run: publishIngress },
  'stopped-nodes': { agent: KUBELET, run: retryingConflicts(markStoppedNodes) },
  namespace: { run: terminateNamespace },
  serviceaccount: { run: (cluster, item) => fillNamespace(cluster, item, 'serviceaccount') },
  'root-ca-cert-publisher': { run: (cluster, item) => fillNamespace(cluster, item, 'root-ca-cert-publisher') },
  'garbage-collector': { run: retryingConflicts(collectGarbage) },
  'clusterrole-aggregation': { run: aggregateClusterRoles },
  resourcequota: { run: recountQuotas },
  'validatingadmissionpolicy-status': { run: checkPolicyTypes },
  csr: { run: syncCertificateRequest },
  tokencleaner: { run: cleanBootstrapToken },
  bootstrapsigner: { run: signClusterInfo },
  'serviceaccount-token': { run: syncTokenSecrets },
  'legacy-service-account-token-cleaner': { run: cleanLegacyTokens },
  'pvc-protection': { run: protectClaim },
  'persistentvolume-phase': { run: updateVolumePhase },
  'pv-protection': { run: protectVolume },
  'volumeattributesclass-protection': { run: protectAttributesClass },
  'ephemeral-volume': { run: createEphemeralClaims },
  'resource-claim': { run: syncResourceClaims },
  'service-cidr': { run: syncServiceCidrs },
  podgc: { run: collectPods },
  ttl: { run: annotateNodeTtl },
  'clustertrustbundle-publisher': {
    user: controllerUser('kube-apiserver-serving-clustertrustbundle-publisher'),
    run: publishTrustBundle,
  },
  'podcertificaterequest-cleaner': {
    user: controllerUser('podcertificaterequestcleaner'),
    run: cleanPodCertificateRequests,
  },
  'storage-version-migrator': { user: controllerUser('storage-version-migrator-controller'), run: syncMigrations },
  ...workloadControllers,
};
const RUN_ORDER = Object.keys(controllers);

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

async function run(controller: Controller, item: string, connection: RunConnection, pause: Pause): Promise<Outcome> {
  const cluster = new ControllerClient(connection, pause, controller);
  if (controller.lease !== undefined && (await isHeld(cluster, controller.lease))) return 'done';
  const handle = async (): Promise<Outcome> => (await controller.run(cluster, item)) ?? 'done';
  return controller.isOptimistic ? connection.run.reads.optimistically(handle) : handle();
}

/** None for the rows of Clusters, which have their own scheduler. */
export function rowOf({ id, loop, item }: WorkItem & { id: number }): Row[] {
  const work = parseControllerWork({ loop, item });
  if (work?.notBefore === URGENT) return [{ id, loop: work.controller, item: work.subject, at: 0, isUrgent: true }];
  if (work !== undefined) return [{ id, loop: work.controller, item: work.subject, at: work.notBefore }];
  return loop === 'cluster' ? [] : [{ id, loop, item }];
}

export async function handleRow({ loop, item, at = 0 }: Row, connection: RunConnection, pause: Pause): Promise<Result> {
  const enabled = enabledLoops(loop, connection.config);
  const wait = at - connection.now().getTime();
  if (wait > 0 && enabled.length > 0) return resultOf([{ again: wait }]);
  const outcomes: Outcome[] = [];
  for (const { name } of enabled) {
    try {
      outcomes.push(await run(controllers[name], item, connection, pause));
    } catch (error) {
      if (failedAs(error, 'terminating')) continue;
      if (!isLostRace(error) && !failedAs(error, 'gone'))
        logLimited('control loop', `${name}: ${item}: ${error instanceof Error ? error.message : error}`);
      outcomes.push('failed');
    }
  }
  return resultOf(connection.run.failed ? [...outcomes, 'failed'] : outcomes);
}
