/** Which loops handle each kind of outbox row. */
import { isLoopOn, type LoopName } from '../apiserver/config/control-loops.ts';
import { runsWorkloads } from '../apiserver/config/fields/workloads.ts';
import type { Config } from '../apiserver/config/index.ts';
import { parseControllerWork, WORKLOAD_QUEUES, type WorkloadQueue } from '../protocol/controller-work.ts';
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
import { NamespaceTermination } from './namespace.ts';
import { fillNamespace } from './namespace-content.ts';
import { annotateNodeTtl } from './node-ttl.ts';
import { type Outcome, type Result, resultOf } from './outcome.ts';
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
import type { Row } from './work-queue.ts';
import { runWorkloadController } from './workloads/index.ts';

type Step = (item: string, connection: LoopConnection, pause: Pause) => Promise<Outcome>;
/** A loop of the API server itself is never off. */
type Loop = ({ loop: LoopName; own?: false } | { loop: string; own: true }) & { run: Step };

function stepOf(handler: Handler, caller?: Caller): Step {
  return async (item, connection, pause) => (await handler(new Cluster(connection, pause, caller), item)) ?? 'done';
}

const controller = (loop: LoopName, handler: Handler): Loop => ({ loop, run: stepOf(handler) });
const serverLoop = (loop: string, handler: Handler): Loop => ({ loop, own: true, run: stepOf(handler, SERVER) });

const recountQuotas: Loop = {
  loop: 'resourcequota',
  run: (item, connection, pause) => new QuotaRecount(connection, pause).handle(item),
};

/** What each kind of work is for: the loops that take it, in order. */
const steps: Record<Exclude<Row['loop'], WorkloadQueue>, readonly Loop[]> = {
  namespace: [
    { loop: 'namespace', run: (item, connection, pause) => new NamespaceTermination(connection, pause).handle(item) },
    { loop: 'serviceaccount', run: (item, connection) => fillNamespace('serviceaccount', item, connection) },
    {
      loop: 'root-ca-cert-publisher',
      run: (item, connection) => fillNamespace('root-ca-cert-publisher', item, connection),
    },
  ],
  'garbage-collector': [
    {
      loop: 'garbage-collector',
      run: async (item, connection, pause) => (await GarbageCollector.open(connection, pause)).handle(item),
    },
  ],
  'clusterrole-aggregation': [
    { loop: 'clusterrole-aggregation', run: (_item, connection) => new ClusterRoleAggregation(connection).handle() },
  ],
  resourcequota: [recountQuotas],
  'resourcequota-status': [recountQuotas],
  customresourcedefinition: [{ loop: 'customresourcedefinition', own: true, run: settleDefinition }],
  'validatingadmissionpolicy-status': [{ loop: 'validatingadmissionpolicy-status', run: checkPolicyTypes }],
  certificatesigningrequest: [
    { loop: 'csr', run: (item, connection) => new CertificateRequests(connection).handle(item) },
  ],
  bootstraptoken: [{ loop: 'tokencleaner', run: cleanBootstrapToken }],
  flowschema: [{ loop: 'flowschema', own: true, run: markDangling }],
  apiservice: [{ loop: 'apiservice', own: true, run: (item, connection) => new ApiServices(connection).handle(item) }],
  'server-objects': [serverLoop('server-objects', (cluster) => repairServerObjects(cluster, 'edit'))],
  resync: [serverLoop('resync', resync)],
  'ipaddress-repair': [serverLoop('ipaddress-repair', repairAddress)],
  'serviceaccount-token': [
    controller('serviceaccount-token', syncTokenSecrets),
    controller('legacy-service-account-token-cleaner', cleanLegacyTokens),
  ],
  bootstrapsigner: [controller('bootstrapsigner', signClusterInfo)],
  'pvc-protection': [controller('pvc-protection', protectClaim)],
  persistentvolume: [
    controller('persistentvolume-phase', updateVolumePhase),
    controller('pv-protection', protectVolume),
  ],
  'volumeattributesclass-protection': [controller('volumeattributesclass-protection', protectAttributesClass)],
  'ephemeral-volume': [controller('ephemeral-volume', createEphemeralClaims)],
  'resource-claim': [controller('resource-claim', syncResourceClaims)],
  'service-cidr': [controller('service-cidr', syncServiceCidrs)],
  podgc: [controller('podgc', collectPods)],
  ttl: [controller('ttl', annotateNodeTtl)],
};

export const queueNames: readonly string[] = [...Object.keys(steps), ...WORKLOAD_QUEUES];

const isWorkload = (queue: Row['loop']): queue is WorkloadQueue => WORKLOAD_QUEUES.some((name) => name === queue);

function enabledSteps(queue: Row['loop'], config: Config): readonly { loop: string; run: Step }[] {
  if (!isWorkload(queue)) return steps[queue].filter((step) => step.own || isLoopOn(config.controlLoops, step.loop));
  return runsWorkloads(config) ? [{ loop: queue, run: (...args) => runWorkloadController(queue, ...args) }] : [];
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
  const enabled = enabledSteps(loop, connection.config);
  const wait = at - connection.now().getTime();
  if (wait > 0 && enabled.length > 0) return resultOf([{ again: wait }]);
  const outcomes: Outcome[] = [];
  for (const step of enabled) {
    try {
      outcomes.push(await step.run(item, connection, pause));
    } catch (error) {
      if (!isConflict(error))
        logLimited('control loop', `${step.loop}: ${item}: ${error instanceof Error ? error.message : error}`);
      outcomes.push('failed');
    }
  }
  return resultOf(connection.run?.failed ? [...outcomes, 'failed'] : outcomes);
}
