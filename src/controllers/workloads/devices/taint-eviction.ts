/** Deletes the pods whose devices have a NoExecute taint, and reports the progress in the DeviceTaintRules. */

import { allResourceClaimNames, resourceClaimNames } from '../../../apiserver/authz/node-relations.ts';
import { isDeleting } from '../../../apiserver/resources/controlled.ts';
import { runsWithClaims } from '../../../apiserver/resources/workload-triggers/device-taints.ts';
import { type DeviceReference, deviceId } from '../../../machinery/api/device-id.ts';
import { isEnabled } from '../../../machinery/api/features.ts';
import { at, condition, text } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { formatTime } from '../../../machinery/api/time.ts';
import { increase } from '../../../util/counts.ts';
import { type Cause, type ControllerClient, pathTo, revisionOf } from '../../runtime/client.ts';
import { unlessMissing } from '../../runtime/connection.ts';
import { inform } from '../../runtime/events.ts';
import { againIn, type Outcome } from '../../runtime/outcome.ts';
import { filterSliced } from '../../runtime/step-meter.ts';
import { readList } from '../../runtime/views.ts';
import { tryWrite, writeAll } from '../../runtime/write.ts';
import { conditionsOf, withCondition } from '../nodes/objects.ts';
import { pods } from '../pods.ts';
import {
  type Consumer,
  type Eviction,
  type PublishedDevice,
  planEvictions,
  publishedDevices,
} from './eviction-plan.ts';
import { type Claim, claimKey, readClaims, readSlices, readTaintRules, resourceSlices, taintRules } from './objects.ts';
import { evictionCondition, type RuleCounts } from './rule-status.ts';
import { ruleFinder, taintOf } from './taints.ts';

const component = 'device-taint-eviction-controller';
const DISRUPTION = {
  type: 'DisruptionTarget',
  status: 'True',
  reason: 'DeletionByDeviceTaintManager',
  message: 'Device Taint manager: deleting due to NoExecute taint',
};
const NOTE = 'device taints';
/** Further pods get no event if their eviction is cancelled. */
const MAX_NOTED_PODS = 500;

interface Note {
  /** The uids of the pods whose eviction lies ahead. */
  waiting: string[];
  /** By the uid of a rule. */
  evicted: [string, number][];
}

interface Observed {
  devices: PublishedDevice[];
  claims: ReadonlyMap<string, Claim>;
  consumers: Consumer[];
}

function consumerOf(pod: KubeObject, namesOf: (pod: KubeObject) => Iterable<string>): Consumer | undefined {
  if (!runsWithClaims(pod) || isDeleting(pod)) return undefined;
  const { namespace = '', name = '', uid = '' } = pod.metadata;
  const claims = [...namesOf(pod)].map((claim) => claimKey(namespace, claim));
  return { metadata: { namespace, name, uid }, claims };
}

function readConsumers(cluster: ControllerClient): Promise<Consumer[]> {
  const withExtended = isEnabled(cluster.connection.config, 'DeviceTaintsEvictExtendedResources');
  const summarize = (pod: KubeObject): Consumer | undefined =>
    consumerOf(pod, withExtended ? allResourceClaimNames : resourceClaimNames);
  return readList(cluster, {
    name: 'device consumers',
    version: String(withExtended),
    resource: pods,
    filter: {},
    summarize,
  });
}

const effectOf = (rule: KubeObject): string => text(taintOf(rule).effect);

const announce = (cluster: ControllerClient, { metadata }: Consumer, message: string): Promise<void> =>
  inform(
    cluster,
    { apiVersion: 'v1', kind: 'Pod', metadata },
    { component, reason: 'DeviceTaintManagerEviction', message },
  );

/** Both writes fail if the taint's slice or rule has changed. Returns whether the pod is gone or terminating. */
async function evict(cluster: ControllerClient, consumer: Consumer, cause: Cause): Promise<boolean> {
  const { namespace, name, uid } = consumer.metadata;
  const pod = await cluster.get(pods, namespace, name);
  if (pod?.metadata.uid !== uid || isDeleting(pod)) return true;
  const api = cluster.api.conditionalOn([revisionOf(cause)]);
  return tryWrite(cluster, pod, component, async () => {
    const status = { conditions: withCondition(conditionsOf(pod), DISRUPTION, cluster.now) };
    const metadata = { uid, resourceVersion: pod.metadata.resourceVersion };
    if (condition(conditionsOf(pod), DISRUPTION.type)?.reason !== DISRUPTION.reason)
      await unlessMissing(api.mergePatch(pathTo(pods, pod, 'status'), { metadata, status }));
    await unlessMissing(api.delete(pathTo(pods, pod), { preconditions: { uid } }));
    await announce(cluster, consumer, 'Marking for deletion');
  });
}

const reportedOf = (rule: KubeObject): JsonObject | undefined =>
  condition(at(rule, 'status', 'conditions'), 'EvictionInProgress');

const isReported = (rule: KubeObject): boolean => reportedOf(rule)?.observedGeneration === rule.metadata.generation;

async function report(cluster: ControllerClient, rule: KubeObject, counts: RuleCounts): Promise<void> {
  const [resource, known, next] = [
    taintRules(cluster.connection.config)!,
    reportedOf(rule),
    evictionCondition(effectOf(rule), counts),
  ];
  if (isReported(rule) && known?.reason === next.reason && text(known?.message) === next.message) return;
  const { name, uid, generation: observedGeneration } = rule.metadata;
  const conditions = [{ ...next, observedGeneration, lastTransitionTime: formatTime(cluster.connection.now()) }];
  const applied = {
    apiVersion: resource.groupVersion,
    kind: resource.kind,
    metadata: { name, uid },
    status: { conditions },
  };
  const path = `${pathTo(resource, rule, 'status')}?fieldManager=${component}&force=true`;
  await tryWrite(cluster, applied as KubeObject, component, () => unlessMissing(cluster.api.apply(path, applied)));
}

/** What a rule with the effect None would do. */
async function dryRun(
  cluster: ControllerClient,
  rule: KubeObject,
  observed: Observed,
): Promise<Omit<RuleCounts, 'evicted'>> {
  const [{ meter }, { devices, claims, consumers }, rulesOf] = [cluster, observed, ruleFinder([rule])];
  const isSelected = (device: DeviceReference): boolean => rulesOf(device).length > 0;
  const results = claims.values().flatMap(({ allocation }) => allocation?.results ?? []);
  const published = (await meter.run(filterSliced(devices, isSelected))).length;
  const allocated = (await meter.run(filterSliced(results, isSelected))).length;
  return {
    pending: await meter.run(planEvictions(consumers, claims, new Map(), rulesOf)),
    devices: { published, allocated },
  };
}

/** Returns the evictions that remain. */
async function evictDue(
  cluster: ControllerClient,
  evictions: readonly Eviction[],
  rules: ReadonlySet<KubeObject>,
  evicted: Map<string, number>,
): Promise<Eviction[]> {
  const [remaining, { now }] = [new Set(evictions), cluster];
  await writeAll(
    cluster,
    evictions.filter((one) => one.at <= now),
    async (eviction) => {
      const { pod, cause, sources } = eviction;
      const resource = rules.has(cause) ? taintRules(cluster.connection.config)! : resourceSlices;
      if (!(await evict(cluster, pod, [resource, cause]))) return;
      remaining.delete(eviction);
      for (const rule of sources.intersection(rules)) increase(evicted, rule.metadata.uid!, 1);
    },
    {},
  );
  return [...remaining];
}

async function reportAll(
  cluster: ControllerClient,
  rules: readonly KubeObject[],
  remaining: readonly Eviction[],
  observed: Observed,
  evicted: ReadonlyMap<string, number>,
): Promise<void> {
  const bySource = Map.groupBy(
    remaining.flatMap((eviction) => [...eviction.sources].map((source) => ({ source, eviction }))),
    ({ source }) => source,
  );
  await writeAll(cluster, rules, async (rule) => {
    if (effectOf(rule) === 'None' && isReported(rule)) return;
    const pending = (bySource.get(rule) ?? []).map(({ eviction }) => eviction);
    const counts = effectOf(rule) === 'None' ? await dryRun(cluster, rule, observed) : { pending };
    await report(cluster, rule, { ...counts, evicted: evicted.get(rule.metadata.uid!) ?? 0 });
  });
}

export async function evictFromTaintedDevices(cluster: ControllerClient): Promise<Outcome> {
  if (!isEnabled(cluster.connection.config, 'DRADeviceTaints')) return 'done';
  const { meter } = cluster;
  const [rules, note] = [await readTaintRules(cluster), await cluster.notes.get<Note>(NOTE)];
  const devices = await meter.run(publishedDevices(await readSlices(cluster)));
  const tainted = new Map(
    devices
      .filter(({ taints }) => taints.length > 0)
      .map((one) => [deviceId(one), one.taints.filter(({ taint }) => taint.effect === 'NoExecute')] as const)
      .filter(([, taints]) => taints.length > 0),
  );
  const evicting = rules.filter((rule) => effectOf(rule) === 'NoExecute');
  if (tainted.size + evicting.length === 0 && note === undefined && rules.every(isReported)) return 'done';
  const consumers = await readConsumers(cluster);
  const observed = { devices, consumers, claims: await readClaims(cluster) };
  const evictions = await meter.run(planEvictions(consumers, observed.claims, tainted, ruleFinder(evicting)));
  const spared = new Set(note?.waiting).difference(new Set(evictions.map(({ pod }) => pod.metadata.uid)));
  for (const pod of consumers) if (spared.has(pod.metadata.uid)) await announce(cluster, pod, 'Cancelling deletion');

  const uids = new Set(rules.map(({ metadata }) => metadata.uid));
  const evicted = new Map(note?.evicted.filter(([uid]) => uids.has(uid)));
  const remaining = await evictDue(cluster, evictions, new Set(evicting), evicted);
  const waiting = remaining.slice(0, MAX_NOTED_PODS).map(({ pod }) => pod.metadata.uid);
  await cluster.notes.set(NOTE, waiting.length + evicted.size > 0 ? { waiting, evicted: [...evicted] } : undefined);
  await reportAll(cluster, rules, remaining, observed, evicted);
  const next = remaining.reduce(
    (first, one) => (one.at > cluster.startedAt ? Math.min(first, one.at) : first),
    Infinity,
  );
  return againIn(Math.max(0, next - cluster.now));
}
