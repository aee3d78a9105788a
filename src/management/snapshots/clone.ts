/** Copies a cluster's objects and settings, but none of its credentials, into one that is being provisioned. */

import { markerOperation, parseMarker, syncedFor } from '../../apiserver/bootstrap/marker.ts';
import { MARKER as BOOTSTRAP_MARKER } from '../../apiserver/config/bootstrap-marker.ts';
import { requestFields } from '../../apiserver/config/fields/requests.ts';
import { runsWorkloads, workloadFields } from '../../apiserver/config/fields/workloads.ts';
import type { Config } from '../../apiserver/config/index.ts';
import { passedProtections } from '../../apiserver/config/protections.ts';
import { hasEdgeNames } from '../../apiserver/resources/workload-triggers/ingresses.ts';
import { KEEP_NODES_ANNOTATION } from '../../apiserver/tenants/cluster-resource.ts';
import { formatBytes } from '../../apiserver/tenants/limits.ts';
import { nodeSettings } from '../../apiserver/tenants/settings.ts';
import type { Tenant } from '../../apiserver/tenants/tenant.ts';
import { visitPage } from '../../keyspace/shared/single-page.ts';
import { mapOf } from '../../machinery/api/fields.ts';
import { releaseOf } from '../../machinery/api/releases.ts';
import { decodeStored } from '../../machinery/codec/stored.ts';
import { controllerWork, enqueue, resyncOperation } from '../../protocol/services/controller-work.ts';
import {
  compactEveryShard,
  EVENTS_PREFIX,
  type Operation,
  type StoredRecord,
} from '../../protocol/storage/keyspace.ts';
import { type ClusterRun, type ManagedCluster, PermanentError, type StepResult } from '../operations.ts';
import { withInherited } from '../settings/inherit.ts';
import { withProtections } from '../settings/resolve.ts';
import { addFinding, messagesOf, noFindings } from '../versions/check.ts';
import { adaptedEntries, entryBlocker } from '../versions/copies.ts';
import { forContainerNodes, withoutSurplusNodes } from './container-nodes.ts';
import { builtinAt, type Entry, encodeEntry } from './entries.ts';
import { type EventLoss, withEventLoss } from './events-left-out.ts';
import { type Job, runOperationJob } from './jobs.ts';
import { ObjectReader } from './reader.ts';
import { countNode, emptyCensus, type NodeCensus, withoutRealNodes } from './real-nodes.ts';
import { addObject, type CopySize, eventsFit, fitsQuota, isEvent, storedBytes } from './storage-limit.ts';
import { type Commit, clearObjects, clearPrefix, commitTo, writeEntries } from './writer.ts';

const INHERITED: readonly (keyof Config)[] = [
  'serviceClusterIPRange',
  'runtimeConfig',
  'featureGates',
  'controlLoops',
  'eventTTLSeconds',
  'compactionIntervalSeconds',
  'disabledMetrics',
  'auditPolicy',
  'auditLog',
  'auditLogOptions',
  ...(Object.keys(requestFields) as (keyof Config)[]),
  'serviceAccountMaxTokenSeconds',
  'serviceAccountExtendTokens',
  ...(Object.keys(workloadFields) as (keyof Config)[]),
  'offline',
  'gatewayApi',
  'admissionPlugins',
  'admission',
  'authorization',
];

/** Authorization and admission webhooks stay without their credentials: dropping them would permit more. */
export async function inheritedSettings(source: Tenant): Promise<Record<string, unknown>> {
  const stored = await source.settings();
  const given = { ...source.source.given(stored), ...nodeSettings(stored) };
  const { requestHeader: _proxy, tokenWebhook: _webhook, ...authentication } = given.authentication ?? {};
  // Opening a copy to everyone is a decision of its own.
  const ingress = given.ingress === 'public' ? 'private' : given.ingress;
  const settings = { ...Object.fromEntries(INHERITED.map((name) => [name, given[name]])), authentication, ingress };
  const withoutCredentials = (name: string, value: unknown): unknown => {
    if (typeof value !== 'object') return value;
    if (name === 'connection') return { ...value, identity: undefined, authorization: '' };
    return name === 'credentials' ? {} : value;
  };
  return JSON.parse(JSON.stringify(settings, withoutCredentials));
}

/** The token in a service account's Secret would give access to the source, and an Ingress's names would lead there. */
function* entriesOf(records: StoredRecord[]): Generator<Entry> {
  for (const record of records) {
    const { key, value, meta } = record;
    const object = decodeStored(record);
    if (key.startsWith('/registry/secrets/') && object.type === 'kubernetes.io/service-account-token') {
      const { token: _token, 'ca.crt': _ca, ...data } = mapOf(object.data);
      delete object.metadata.annotations?.['kubectl.kubernetes.io/last-applied-configuration'];
      yield encodeEntry(builtinAt(key)!, { ...object, data });
    } else if (key.startsWith('/registry/ingress/') && hasEdgeNames(object))
      yield encodeEntry(builtinAt(key)!, { ...object, status: { loadBalancer: {} } });
    else yield { key, value, meta, object };
  }
}

/** As in a restore, it frees the space of an earlier attempt and lifts the storage quota. */
const ADVANCE: Operation = compactEveryShard(1);

/** Release 0.3.0 makes the writes of a copy conditional on this record, so deleting it stops them. */
const END_OLDER_COPY: Operation = { type: 'delete', key: '/gunwale/clone' };

async function* copy({ deployment, cluster }: ManagedCluster, target: Tenant, source: Tenant): Job {
  const commit: Commit = (operations) => commitTo(target)([...operations, ADVANCE]);
  // With the marker, bootstrap adds nothing that the source does not have.
  const [, { records }] = await Promise.all([
    commit([END_OLDER_COPY]),
    source.keyspace().get([BOOTSTRAP_MARKER], { type: 'linearizable' }),
  ]);
  const [marker] = records;
  // An earlier attempt may have copied a part of another revision.
  yield* clearObjects(target.view(), commit);
  const reader = await ObjectReader.open(source, deployment);
  const inherited = await inheritedSettings(source);
  await target.updateSettings((current) => {
    const settings = withInherited(inherited, current.settings, releaseOf(current));
    const fresh = { ...current, inherited, settings, eventsLeftOut: undefined };
    return withProtections(fresh, passedProtections(reader.config), cluster);
  });
  const config = await target.config();
  try {
    const replacesNodes = config.simulatedNodes > 0 && cluster.metadata.annotations?.[KEEP_NODES_ANNOTATION] !== 'true';
    const census = replacesNodes ? yield* censusOf(source, config) : undefined;
    const loss = yield* copyObjects(reader, target, config, commit, census);
    if (loss !== undefined) await target.updateSettings((current) => withEventLoss(current, loss, deployment.now()));
  } finally {
    await reader.close();
  }
  if ((await target.config()).kubernetesVersion !== config.kubernetesVersion)
    throw new Error('the version of the clone has changed during the copy');
  if (marker !== undefined) await commit(bootstrapped(marker, config));
  return {};
}

async function* censusOf(source: Tenant, { simulatedNodes }: Config): AsyncGenerator<void, NodeCensus> {
  const census = emptyCensus();
  const count = (records: StoredRecord[]): void => {
    for (const record of records) countNode(census, decodeStored(record), simulatedNodes);
  };
  for (let after: string | undefined = ''; after !== undefined; yield)
    after = await visitPage(source.keyspace(), { prefix: '/registry/minions/', after }, count);
  return census;
}

async function* copyObjects(
  reader: ObjectReader,
  target: Tenant,
  config: Config,
  commit: Commit,
  census: NodeCensus | undefined,
): AsyncGenerator<void, EventLoss | undefined> {
  const size: CopySize = { bytes: 0 };
  let [limits, keepsEvents] = [config, true];
  const admit = (entry: Entry, operations: Operation[]): boolean => {
    addObject(size, entry.key, storedBytes(operations));
    return keepsEvents || !isEvent(entry);
  };
  const change =
    reader.config.kubernetesVersion === config.kubernetesVersion ? undefined : { from: reader.config, to: config };
  const blockers = noFindings();
  function* checked(records: StoredRecord[]): Generator<Entry> {
    for (const entry of entriesOf(records)) {
      addFinding(blockers, change && entryBlocker(change, entry));
      if (blockers.count === 0) yield entry;
    }
  }
  const copied = (records: StoredRecord[]): AsyncIterable<Entry> => {
    const entries = adaptedEntries(checked(records), change);
    if (config.containerNodes) return forContainerNodes(entries, config.containerNodes);
    return census ? withoutRealNodes(entries, config.simulatedNodes, census) : withoutSurplusNodes(entries);
  };
  for (; !reader.done; yield) {
    await reader.nextPage((records) => writeEntries(copied(records), config, commit, admit));
    // The limit may have been raised meanwhile.
    if (!fitsQuota(size, limits) || (keepsEvents && !eventsFit(size, limits))) limits = await target.config();
    if (keepsEvents && !eventsFit(size, limits)) {
      keepsEvents = false;
      yield* clearPrefix(target, EVENTS_PREFIX);
    }
    if (fitsQuota(size, limits)) continue;
    yield* clearObjects(target.view(), commit);
    throw new PermanentError(
      `the source's objects do not fit the storage limit of ${formatBytes(limits.storageQuotaBytes)}: raise spec.limits.storage, or delete this cluster`,
    );
  }
  if (blockers.count === 0 && !keepsEvents) return 'limit';
  if (blockers.count === 0) return reader.omitted.has('events') ? 'shard' : undefined;
  yield* clearObjects(target.view(), commit);
  throw new PermanentError(
    `the source's objects do not fit Kubernetes ${config.kubernetesVersion}; change spec.version, or delete this cluster: ${messagesOf(blockers).join('; ')}`,
  );
}

function bootstrapped(marker: StoredRecord, config: Config): Operation[] {
  const synced = syncedFor(config);
  const apis = parseMarker(marker)?.synced?.apis ?? '';
  return [
    markerOperation({ ...synced, apis }),
    ...(apis === synced.apis ? [] : [resyncOperation()]),
    ...(config.ingress === 'off' ? [] : [enqueue([controllerWork('ingress')])]),
    ...(runsWorkloads(config) ? [enqueue([controllerWork('simulated-nodes')])] : []),
  ];
}

/** The run has begun the cluster's provisioning. */
export function cloneInto(managed: ClusterRun, source: Tenant): Promise<StepResult> {
  return runOperationJob(managed, `copying cluster ${source.ref.name}`, (job, meter) =>
    copy(job, job.tenant.sharingRound(), meter.over(source).sharingRound()),
  );
}
