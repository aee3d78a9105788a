/** Counts what is failing for the Cluster object, so that a list of clusters need not ask each of them. */
import { builtinRow } from '../../apiserver/admission/lookup.ts';
import { isServed } from '../../apiserver/config/served-apis.ts';
import { type PodHealth, podHealthOf } from '../../apiserver/resources/health/pods.ts';
import { type WorkloadHealth, workloadHealthOf } from '../../apiserver/resources/health/workloads.ts';
import { countWork, EXPOSED, FAILING } from '../../apiserver/resources/workload-triggers/health.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import { GATEWAY_GROUP, ownParentsOf } from '../../machinery/meta/gateway.ts';
import {
  type EntryPoint,
  entryOfApi,
  entryOfBalancer,
  entryOfIngress,
  judgeEntryPoints,
  type Passed,
  readWebhooks,
} from '../../management/check/entry-points.ts';
import { noEvents, readEvents } from '../../management/check/events.ts';
import { Clock, countOf, type Finding, subjectOf } from '../../management/check/findings.ts';
import { unhandledOnDemand } from '../../management/check/operators.ts';
import type { Get } from '../../management/check/read.ts';
import { reviewRoutes, summarizeListed } from '../../management/check/routes.ts';
import { candidatesOnDemand } from '../../management/check/selectors.ts';
import { Services, summarizeService, summarizeSlice } from '../../management/check/services.ts';
import { eventKeys, judgeWorkloads, resourcesReleased } from '../../management/check/verdict.ts';
import { controllerWork } from '../../protocol/services/controller-work.ts';
import { type ControllerClient, core, type Filter } from '../runtime/client.ts';
import { unlessMissing } from '../runtime/connection.ts';
import { againIn, type Outcome } from '../runtime/outcome.ts';
import { readList } from '../runtime/views.ts';
import { pods } from './pods.ts';

const WORKLOADS = [
  core('replicationcontrollers'),
  ...['deployments', 'replicasets', 'statefulsets', 'daemonsets'].map((name) => builtinRow('apps/v1', name)),
  builtinRow('batch/v1', 'jobs'),
];
const ingresses = builtinRow('networking.k8s.io/v1', 'ingresses');
const apiServices = builtinRow('apiregistration.k8s.io/v1', 'apiservices');
const slices = builtinRow('discovery.k8s.io/v1', 'endpointslices');

const FINITE: Filter = {
  selector: { labels: [], fields: [{ op: 'in', key: 'spec.restartPolicy', values: ['Never', 'OnFailure'] }] },
};

const NOTES = {
  reported: 'failing workloads',
  polledSince: 'health polled since',
  passed: 'passed probes',
  due: 'health due',
};
/** The pause between polls doubles within these bounds. */
const POLL_MS = { min: 5_000, max: 640_000 };

async function summaries<T>(
  cluster: ControllerClient,
  resource: Resource,
  summarize: (object: KubeObject) => T | undefined,
  filter: Filter = {},
): Promise<T[]> {
  const isOn = isServed(cluster.connection.config, resource.groupVersion, resource.resource);
  return isOn ? readList(cluster, { name: 'health', resource, filter, summarize }) : [];
}

/** Those with the term, and those whose pods a kubelet has rejected. */
async function suspectWorkloads(cluster: ControllerClient, unready: PodHealth[]): Promise<WorkloadHealth[]> {
  const found = new Map<string, WorkloadHealth | undefined>();
  for (const resource of WORKLOADS)
    for (const one of await summaries(cluster, resource, (w) => workloadHealthOf(resource.kind, w), { term: FAILING }))
      found.set(one.id, one);
  for (const { workload: id, rejectedAt } of unready) {
    if (rejectedAt === undefined || found.has(id)) continue;
    const { kind, namespace, name } = subjectOf(id);
    const owner = await cluster.get(WORKLOADS.find((one) => one.kind === kind)!, namespace, name);
    found.set(id, owner && workloadHealthOf(kind, owner));
  }
  return [...found.values()].filter((one) => one !== undefined);
}

async function ofWorkloads(cluster: ControllerClient, get: Get, clock: Clock): Promise<Finding[]> {
  const unready = await summaries(cluster, pods, podHealthOf, { term: FAILING });
  const workloads = await suspectWorkloads(cluster, unready);
  const keys = eventKeys(unready, workloads);
  const events = keys.size > 0 ? await readEvents(get, (key) => keys.has(key)) : noEvents();
  const released = async (): Promise<Set<string>> =>
    new Set((await summaries(cluster, pods, resourcesReleased, FINITE)).flat());
  return judgeWorkloads(get, clock, { pods: unready, workloads, events, released });
}

/** Each namespace costs a review, so routes that only another controller has accepted are left out. */
async function routeEntries(cluster: ControllerClient, get: Get): Promise<EntryPoint[]> {
  const { config, customResources } = cluster.connection;
  const rows = config.ingress === 'off' ? [] : await customResources();
  const resource = rows.find(({ group, kind }) => group === GATEWAY_GROUP && kind === 'HTTPRoute');
  if (resource === undefined) return [];
  const summarize = (route: KubeObject) => {
    const listed = summarizeListed(resource.kind, route);
    return listed.isAccepted && ownParentsOf(route).length === 0 ? undefined : listed;
  };
  return (await reviewRoutes(get, await readList(cluster, { name: 'health', resource, filter: {}, summarize })))
    .entries;
}

/** `isAsked`: a client has seen another response, so no earlier one counts. */
async function ofEntryPoints(
  cluster: ControllerClient,
  get: Get,
  clock: Clock,
  workloads: Finding[],
  isAsked: boolean,
): Promise<Finding[]> {
  const entries = [
    ...(await summaries(cluster, ingresses, entryOfIngress)),
    ...(await routeEntries(cluster, get)),
    ...(await summaries(cluster, core('services'), entryOfBalancer, { term: EXPOSED })),
    ...(await readWebhooks(get)),
    ...(await summaries(cluster, apiServices, entryOfApi)),
  ];
  const all = entries.length > 0 ? await summaries(cluster, core('services'), summarizeService) : [];
  const ready = entries.length > 0 ? await summaries(cluster, slices, summarizeSlice) : [];
  const services = new Services(all, ready, candidatesOnDemand(get), unhandledOnDemand(get), workloads);
  const before: Passed = new Map(isAsked ? [] : await cluster.notes.get<[string, string][]>(NOTES.passed));
  const { findings, passed } = await judgeEntryPoints(get, entries, services, clock, before);
  await cluster.notes.set(NOTES.passed, passed.size > 0 ? [...passed].sort() : undefined);
  return findings;
}

/** The pause doubles while nothing changes. */
async function nextPoll(cluster: ControllerClient, { now, needsPolling }: Clock, hasChanged: boolean): Promise<number> {
  const known = hasChanged ? undefined : await cluster.notes.get<number>(NOTES.polledSince);
  const since = needsPolling ? (known ?? now) : undefined;
  await cluster.notes.set(NOTES.polledSince, since);
  if (since === undefined) return Infinity;
  const doubled = POLL_MS.min * 2 ** Math.floor(Math.log2(Math.max(1, (now - since) / POLL_MS.min)));
  const pause = Math.min(POLL_MS.max, doubled);
  return since + pause * (Math.floor((now - since) / pause) + 1);
}

/** Returns when the verdict could change without a write. */
async function count(cluster: ControllerClient, item: string): Promise<number> {
  const [get, clock] = [(path: string) => unlessMissing(cluster.api.get(path)), new Clock(cluster.now)];
  const workloads = await ofWorkloads(cluster, get, clock);
  const findings = [...workloads, ...(await ofEntryPoints(cluster, get, clock, workloads, item === 'probe'))];
  const summary = countOf(
    findings.filter(({ state }) => state === 'failed'),
    'failing',
  );
  const hasChanged = ((await cluster.notes.get(NOTES.reported)) ?? '') !== summary;
  if (item !== 'compare') {
    await cluster.connection.reportFailing(summary);
    await cluster.notes.set(NOTES.reported, summary || undefined);
  } else if (hasChanged) await cluster.enqueue([countWork(cluster.now)]);
  return Math.min(clock.next, await nextPoll(cluster, clock, hasChanged));
}

/**
 * The item `compare` only finds out whether a count is due, and `probe` repeats the requests that have passed. Only the
 * item `timer` waits, so that a deadline which no longer matters does not wake the cluster.
 */
export async function countFailing(cluster: ControllerClient, item: string): Promise<Outcome> {
  const before = await cluster.notes.get<number>(NOTES.due);
  if (item === 'timer' && before !== undefined && before > cluster.now) return againIn(before - cluster.now);
  const due = Math.ceil((await count(cluster, item)) / POLL_MS.min) * POLL_MS.min;
  await cluster.notes.set(NOTES.due, due < Infinity ? due : undefined);
  if (item === 'timer') return againIn(due - cluster.now);
  if (due !== (before ?? Infinity)) await cluster.enqueue([controllerWork('workload-health', 'timer')]);
  return 'done';
}
