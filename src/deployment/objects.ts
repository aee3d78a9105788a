/** Connects a tenant's ControlLoops and Telemetry objects, which know only the uid in their name, to that tenant. */

import type { AuditTarget } from '../../durable-objects/telemetry/audit-queue.ts';
import { webhookBackend } from '../apiserver/audit/webhook.ts';
import type { Config } from '../apiserver/config/index.ts';
import { clusterOutbound } from '../apiserver/nodes/outbound.ts';
import { outboundOf } from '../apiserver/outbound/index.ts';
import { currentPolicy, type PolicyBundle, passivePolicy, policyAsOf, policyFor } from '../apiserver/policy/bundle.ts';
import type { LoopHealth } from '../apiserver/tenants/conditions.ts';
import type { TenantRef } from '../apiserver/tenants/tenant.ts';
import type { LoopConnection } from '../controllers/connection.ts';
import { collectWork } from '../keyspace/collect-work.ts';
import { MAIN } from '../keyspace/shards.ts';
import { readFrom } from '../keyspace/shared-round.ts';
import type { KeyspaceView } from '../keyspace/view.ts';
import type { TenantUid } from '../machinery/api/identity.ts';
import { traitsOf } from '../protocol/cluster-traits.ts';
import { codeVersionOf } from '../protocol/code-version.ts';
import { proposeFenced, setFence } from '../protocol/fence.ts';
import { type Batch, type Outbox, PLAIN_META, type ProposeResult, type Revision } from '../protocol/keyspace.ts';
import { ReplacedError, readGeneration } from '../protocol/loops-generation.ts';
import { loopsObject } from '../protocol/loops-object.ts';
import type { IsolateDeployment } from './deployment.ts';
import type { TenantRuntime } from './runtime.ts';
import { fireStandby, setStandby } from './standby.ts';

const CHECKPOINT_KEY = '/gunwale/controllers';

const findRef = async (deployment: IsolateDeployment, uid: TenantUid): Promise<TenantRef | undefined> =>
  deployment.reserved(uid)?.ref ?? deployment.directory.findByUid(uid);

/** The policy as of the outbox that has just been read, or later. */
async function policyOfOutbox(uid: TenantUid, keyspace: KeyspaceView): Promise<PolicyBundle> {
  const latest = keyspace.replicas.latestRevision();
  if (!latest) return currentPolicy(uid, keyspace);
  const { policyRevision } = await readFrom(latest, (consistency) => keyspace.records.get([], consistency));
  return policyAsOf(uid, keyspace, policyRevision);
}

/**
 * Every pass of the loops starts with `outbox.work`, which finds the tenant and returns nothing unless it is serving.
 * Nothing that it writes commits once another generation has started.
 */
export function loopConnection(deployment: IsolateDeployment, uid: TenantUid, generation = 0): LoopConnection {
  let ref: TenantRef | undefined;
  let refIsCurrent = false;
  let config: Config;
  const runtime = (): TenantRuntime => deployment.runtimeOf(ref!);
  const isServing = async (): Promise<boolean> =>
    ref !== undefined && !(await deployment.isIsolateStopped(ref)) && (await runtime().servingServer()) !== undefined;

  const isSystem = deployment.reserved(uid) === deployment.systemRuntime;

  /** Only a quorum can say that this generation is not the current one. */
  async function requireCurrent(policy: PolicyBundle): Promise<void> {
    const current =
      policy.generation.number === generation ? generation : await readGeneration(runtime().view().records);
    if (current !== generation) throw new ReplacedError(current);
  }

  const propose = (batch: Batch, policyRevision?: Revision): Promise<ProposeResult> =>
    proposeFenced({ generation }, runtime().view().records, batch, policyRevision);

  async function readCheckpoint(): Promise<string | undefined> {
    ref ??= await findRef(deployment, uid);
    if (ref === undefined) return undefined;
    // A first object has a checkpoint only if it lost its storage, which is not worth a quorum round in every new cluster.
    const keyspace = generation === 0 ? runtime().view().passive : runtime().view();
    const [record] = (await keyspace.records.get([CHECKPOINT_KEY], { type: 'linearizable' })).records;
    return record && new TextDecoder().decode(record.value);
  }

  async function work(...query: Parameters<Outbox['work']>): ReturnType<Outbox['work']> {
    const found = refIsCurrent ? ref : await findRef(deployment, uid);
    if (found === undefined) return [];
    [ref, refIsCurrent] = [found, true];
    try {
      const keyspace = runtime().view();
      const [rows] = await Promise.all([
        keyspace.replicas.outboxOf(MAIN)!.work(...query),
        // The Cluster controller's work starts without `refresh`.
        isSystem && policyOfOutbox(uid, runtime().view()).then(requireCurrent),
      ]);
      return rows.length > 0 && (await isServing()) ? rows : [];
    } catch (error) {
      refIsCurrent = false;
      runtime().noteError(error);
      if (runtime().deleted) return [];
      throw error;
    }
  }

  async function reportSize(bytes: number, shard?: string): Promise<boolean> {
    const found = ref ?? (await findRef(deployment, uid));
    if (found === undefined) return false;
    const status = await import('../apiserver/management/lifecycle/status.ts');
    // A successor reports unasked, and must not look for a missing Cluster object at every notification.
    return (await status.reportSize(deployment, found, bytes, shard)) || generation > 0;
  }

  async function reportHealth(health: LoopHealth): Promise<boolean> {
    const found = ref ?? (await findRef(deployment, uid));
    if (found === undefined) return false;
    return (await import('../apiserver/management/lifecycle/loop-health.ts')).reportLoopHealth(
      deployment,
      found,
      health,
    );
  }

  return {
    async refresh() {
      const server = await runtime().server(policyOfOutbox);
      if (server === undefined || server.stored?.state !== undefined) throw runtime().notServing();
      ({ config } = server);
      const policy = await policyFor(uid, runtime().view());
      await requireCurrent(policy);
      return policy.epoch.revision;
    },
    get config() {
      return config;
    },
    get metrics() {
      return deployment.loaded(uid)?.instruments?.metrics.loops;
    },
    reportMetrics: () => deployment.reportMetrics(uid),
    keyspace: {
      get: (keys, consistency) => runtime().view().records.get(keys, consistency),
      list: (request) => runtime().view().records.list(request),
      propose,
      watch: (request, signal) => runtime().view().records.watch(request, signal),
    },
    outbox: { work },
    async collectWork(shard) {
      ref ??= await findRef(deployment, uid);
      if (ref === undefined || (await deployment.isIsolateStopped(ref))) return;
      const server = await runtime().server(currentPolicy);
      if (server !== undefined && server.stored?.state === undefined) await collectWork(runtime().view(), shard);
    },
    codeVersion: codeVersionOf(deployment.env),
    // An isolate of the cluster's own makes writes that this one does not see.
    latestRevision: (paths) =>
      ref && deployment.servesHere(uid) ? runtime().view().replicas.latestRevision(paths) : undefined,
    api(request) {
      setFence(request.headers, { generation });
      return deployment.serve(runtime(), { access: 'controller', request });
    },
    succession: {
      generation,
      readCheckpoint,
      async writeCheckpoint(text) {
        const value = new TextEncoder().encode(text);
        await propose({ conditions: [], operations: [{ type: 'put', key: CHECKPOINT_KEY, value, meta: PLAIN_META }] });
      },
      async setStandby(delayMs) {
        if (ref === undefined) return;
        const policy = generation === 0 ? undefined : await policyFor(uid, runtime().view());
        await setStandby(deployment.env, runtime(), policy?.generation.location, delayMs);
      },
      async remindLeader() {
        ref = await findRef(deployment, uid);
        if (ref !== undefined) await fireStandby(deployment.env, runtime());
      },
      notify: async (other) =>
        void (await loopsObject(deployment.env, uid, other)?.fetch('http://loops/poke', { method: 'POST' })),
    },
    async customResources() {
      const { resources } = await currentPolicy(uid, runtime().view());
      return [...resources.values()].flatMap((rows) => [...rows.values()]);
    },
    aggregated: async () => [...(await currentPolicy(uid, runtime().view())).aggregated.values()],
    now: () => deployment.now(),
    outbound: (request) => clusterOutbound(deployment.env, config, () => runtime().view())(request),
    ...(isSystem && { deployment }),
    isBuiltIn: traitsOf(uid).trusted,
    isServing,
    reportHealth,
    sizeReports: { send: reportSize, onRequest: generation === 0 && !traitsOf(uid).limitedByDefault },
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
