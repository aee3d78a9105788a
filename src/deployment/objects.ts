/** Connects a tenant's ControlLoops and Telemetry objects, which know only the uid in their name, to that tenant. */

import type { AuditTarget } from '../../durable-objects/telemetry/audit-queue.ts';
import { webhookBackend } from '../apiserver/audit/webhook.ts';
import { clusterOutbound } from '../apiserver/nodes/outbound.ts';
import { outboundOf } from '../apiserver/outbound/index.ts';
import { currentPolicy, passivePolicy, policyFor } from '../apiserver/policy/bundle.ts';
import type { LoopConnection, Succession } from '../controllers/runtime/connection.ts';
import type { KeyspaceView } from '../keyspace/shared/view.ts';
import type { TenantUid } from '../machinery/api/identity.ts';
import { traitsOf } from '../protocol/cluster-traits.ts';
import { codeVersionOf } from '../protocol/code-version.ts';
import { loopsObject } from '../protocol/services/loops-object.ts';
import { setFence } from '../protocol/storage/fence.ts';
import { PLAIN_META } from '../protocol/storage/keyspace.ts';
import type { IsolateDeployment } from './deployment.ts';
import { findRef, LoopsTenant } from './loops-tenant.ts';
import { fireStandby, setStandby } from './standby.ts';

const CHECKPOINT_KEY = '/gunwale/controllers';

function successionOf(tenant: LoopsTenant): Succession {
  const { deployment, uid, generation } = tenant;
  return {
    generation,
    async readCheckpoint() {
      tenant.ref ??= await tenant.find();
      if (tenant.ref === undefined) return undefined;
      // A first object has a checkpoint only if it lost its storage, which is not worth a quorum round in every new cluster.
      const { records } = generation === 0 ? tenant.runtime.view().passive : tenant.runtime.view();
      const [record] = (await records.get([CHECKPOINT_KEY], { type: 'linearizable' })).records;
      return record && new TextDecoder().decode(record.value);
    },
    async writeCheckpoint(text) {
      const value = new TextEncoder().encode(text);
      await tenant.propose({
        conditions: [],
        operations: [{ type: 'put', key: CHECKPOINT_KEY, value, meta: PLAIN_META }],
      });
    },
    async setStandby(delayMs) {
      if (tenant.ref === undefined) return;
      const policy = generation === 0 ? undefined : await policyFor(uid, tenant.runtime.view());
      await setStandby(deployment.env, tenant.runtime, policy?.generation.location, delayMs);
    },
    async remindLeader() {
      tenant.ref = await tenant.find();
      if (tenant.ref !== undefined) await fireStandby(deployment.env, tenant.runtime);
    },
    notify: async (other) =>
      void (await loopsObject(deployment.env, uid, other)?.fetch('http://loops/poke', { method: 'POST' })),
  };
}

/** What the loops report in the tenant's Cluster object. */
function reportsOf(tenant: LoopsTenant): Pick<LoopConnection, 'reportHealth' | 'reportFailing' | 'sizeReports'> {
  const { deployment, uid, generation } = tenant;
  const send = async (bytes: number, shard?: string): Promise<boolean> => {
    const ref = tenant.ref ?? (await tenant.find());
    if (ref === undefined) return false;
    const { reportSize } = await import('../management/lifecycle/status.ts');
    // A successor reports unasked, and must not look for a missing Cluster object at every notification.
    return (await reportSize(deployment, ref, bytes, shard)) || generation > 0;
  };
  return {
    sizeReports: { send, onRequest: generation === 0 && !traitsOf(uid).limitedByDefault },
    async reportHealth(health) {
      const ref = tenant.ref ?? (await tenant.find());
      if (ref === undefined) return false;
      const { reportLoopHealth } = await import('../management/lifecycle/loop-health.ts');
      return reportLoopHealth(deployment, ref, health);
    },
    async reportFailing(summary) {
      const ref = tenant.ref ?? (await tenant.find());
      if (ref === undefined) return;
      const { reportFailingWorkloads } = await import('../management/lifecycle/loop-health.ts');
      await reportFailingWorkloads(deployment, ref, summary);
    },
  };
}

export function loopConnection(deployment: IsolateDeployment, uid: TenantUid, generation = 0): LoopConnection {
  const tenant = new LoopsTenant(deployment, uid, generation);
  const view = (): KeyspaceView => tenant.runtime.view();
  return {
    refresh: () => tenant.refresh(),
    get config() {
      return tenant.config;
    },
    get metrics() {
      return deployment.loaded(uid)?.instruments?.metrics.loops;
    },
    reportMetrics: () => deployment.reportMetrics(uid),
    keyspace: {
      get: (keys, consistency) => view().records.get(keys, consistency),
      list: (request) => view().records.list(request),
      propose: (batch, policyRevision) => tenant.propose(batch, policyRevision),
      watch: (request, signal) => view().records.watch(request, signal),
    },
    outbox: tenant,
    collectWork: (shard) => tenant.collectWork(shard),
    codeVersion: codeVersionOf(deployment.env),
    // An isolate of the cluster's own makes writes that this one does not see.
    latestRevision: (paths) =>
      tenant.ref && deployment.servesHere(uid) ? view().replicas.latestRevision(paths) : undefined,
    api(request) {
      setFence(request.headers, { generation });
      return deployment.serve(tenant.runtime, { access: 'controller', request });
    },
    succession: successionOf(tenant),
    async customResources() {
      const { resources } = await currentPolicy(uid, view());
      return [...resources.values()].flatMap((rows) => [...rows.values()]);
    },
    aggregated: async () => [...(await currentPolicy(uid, view())).aggregated.values()],
    now: () => deployment.now(),
    outbound: (request) => clusterOutbound(deployment.env, tenant.config, view)(request),
    ...(tenant.isSystem && { deployment }),
    isBuiltIn: traitsOf(uid).trusted,
    isServing: () => tenant.isServing(),
    ...reportsOf(tenant),
  };
}

/** The audit webhook of a tenant's current settings. */
export async function auditTarget(deployment: IsolateDeployment, uid: TenantUid): Promise<AuditTarget> {
  const ref = await findRef(deployment, uid);
  const server = ref && (await deployment.runtimeOf(ref).server(passivePolicy));
  if (!server?.config.auditWebhook) throw new Error('the cluster no longer has an audit webhook');
  const { auditWebhook, egress } = server.config;
  return { maxSize: auditWebhook.maxSize, send: webhookBackend(auditWebhook, outboundOf(deployment.env, egress)).send };
}
