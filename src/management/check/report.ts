/** Reads a cluster for its verdict and its warnings. The command and the console share this; see README.md. */

import { inNamespace, nameOf } from '../../apiserver/resources/change.ts';
import { isDeleting, isReady } from '../../apiserver/resources/controlled.ts';
import { type PodHealth, podHealthOf, revisionOf } from '../../apiserver/resources/health/pods.ts';
import { type WorkloadHealth, workloadHealthOf } from '../../apiserver/resources/health/workloads.ts';
import { lineOf, type Problem, problemLines, WARNINGS, workloadOf } from '../../apiserver/resources/pod-warnings.ts';
import { conditionWith, describeProblem, WORKLOAD_PATHS, withoutPodName } from '../../apiserver/resources/readiness.ts';
import { at, objects, text } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { isSimulatedAddress, SIMULATED_LABEL } from '../../machinery/meta/simulation.ts';
import {
  type EntryPoint,
  entryOfApi,
  entryOfIngress,
  judgeEntryPoints,
  type Passed,
  readWebhooks,
} from './entry-points.ts';
import { readEvents } from './events.ts';
import { Clock, type Finding, labelOf, type Subject, subjectOf } from './findings.ts';
import { type IngressReport, readIngresses } from './ingresses.ts';
import {
  balancerWarnings,
  type Nodes,
  policyWarnings,
  serviceWarnings,
  type Unaddressed,
  unaddressed,
} from './network-warnings.ts';
import { unhandledOnDemand } from './operators.ts';
import { type Get, listAll, optionally, pathInNamespace, readFirst, summarizeAll } from './read.ts';
import { Candidates } from './selectors.ts';
import { Services, summarizeService, summarizeSlice } from './services.ts';
import { judgeWorkloads, readReleased } from './verdict.ts';
import { autoscalerWarnings, claimWarnings, type Warnings } from './warnings.ts';

export const SIMULATED =
  'No container runs on simulated nodes. Their pods only appear ready, and their URLs give 503. Use --nodes to run them.';

export interface Entry extends Subject {
  status: string;
  causes: string[];
}

export interface Report {
  /** The report passes if this is empty. With `starting`, an entry has not failed yet. */
  notReady: (Entry & { starting?: true })[];
  /** Held back on purpose, or making progress. */
  waiting?: Entry[];
  warnings: (Subject & Problem)[];
  ingresses: IngressReport['ingresses'];
  simulated?: true;
}

export interface ReportOptions {
  /** Empty for all. */
  namespace?: string;
  clock?: Clock;
  /** Updated in place, so that a caller that polls requests each URL until it has passed. */
  passed?: Passed;
  /** Leaves Ingresses, webhooks and aggregated APIs out of the verdict, and so sends them no request. */
  onlyWorkloads?: boolean;
}

/** What one pass over the pods gives. */
class Pods {
  readonly unready: PodHealth[] = [];
  /** By workload, also if it has none. */
  readonly warnings: Warnings = new Map();
  /** `NAMESPACE/NAME` of their claims. */
  readonly claims = new Set<string>();
  /** `WORKLOAD REVISION` of the ready ones. */
  readonly proven = new Set<string>();
  areSimulated = false;

  add(pod: KubeObject): void {
    if (isDeleting(pod)) return;
    const [id, health] = [inNamespace(pod, workloadOf(pod)), podHealthOf(pod)];
    const warnings = this.warnings.get(id) ?? new Set();
    this.warnings.set(id, warnings);
    for (const line of problemLines(pod, WARNINGS)) warnings.add(withoutPodName(line));
    const resize = conditionWith(pod, 'PodResizePending', 'True');
    if (resize !== undefined) warnings.add(`Resize${describeProblem(resize)}`);
    for (const { name, persistentVolumeClaim: claim } of objects(at(pod, 'spec', 'volumes')))
      this.claims.add(inNamespace(pod, text(at(claim, 'claimName') ?? `${nameOf(pod)}-${name}`)));
    if (health !== undefined) this.unready.push(health);
    if (isReady(pod)) this.proven.add(`${id} ${revisionOf(pod)}`);
    this.areSimulated ||= isSimulatedAddress(text(at(pod, 'status', 'podIP')));
  }
}

async function readPods(get: Get, candidates: Candidates): Promise<Pods> {
  const pods = new Pods();
  for await (const pod of listAll(get, '/api/v1/pods')) {
    pods.add(pod);
    candidates.addPod(pod);
  }
  return pods;
}

async function readWorkloads(get: Get, candidates: Candidates): Promise<WorkloadHealth[]> {
  const lists = Object.entries(WORKLOAD_PATHS).map(([kind, path]) =>
    summarizeAll(get, path, (workload) => {
      candidates.addTemplate(kind, workload);
      return workloadHealthOf(kind, workload);
    }),
  );
  return (await Promise.all(lists)).flatMap((list) => list ?? []);
}

async function readNodes(get: Get): Promise<Nodes> {
  const [simulated, real] = await Promise.all(
    ['=', '!='].map((operator) => readFirst(get, '/api/v1/nodes', `${SIMULATED_LABEL}${operator}true`)),
  );
  return { simulated, real };
}

/** With a namespace, only those that lead to it. */
async function readServerEntries(get: Get, namespace: string): Promise<EntryPoint[]> {
  const [webhooks, apis = []] = await Promise.all([
    readWebhooks(get),
    summarizeAll(optionally(get), '/apis/apiregistration.k8s.io/v1/apiservices', entryOfApi),
  ]);
  return [...webhooks, ...apis].filter(({ backends }) => namespace === '' || backends[0]!.namespace === namespace);
}

function warningsOf(ofEvents: Warnings, ofPods: Warnings, others: readonly Warnings[]): Report['warnings'] {
  // A workload's present pods overrule its events.
  const all = new Map([...ofEvents, ...ofPods]);
  for (const [id, lines] of others.flatMap((one) => [...one])) all.set(id, new Set([...(all.get(id) ?? []), ...lines]));
  return [...all.keys()].sort().flatMap((id) =>
    [...all.get(id)!].map((line) => {
      const [reason = '', ...rest] = line.split(': ');
      return { ...subjectOf(id), reason, message: rest.join(': ') };
    }),
  );
}

function verdictOf(findings: readonly Finding[]): Pick<Report, 'notReady' | 'waiting'> {
  const { waiting, others = [] } = Object.groupBy(findings, ({ state }) => (state === 'waiting' ? state : 'others'));
  const entryOf = ({ state, ...entry }: Finding): Report['notReady'][number] => ({
    ...entry,
    ...(state === 'starting' && { starting: true }),
  });
  return { notReady: others.map(entryOf), ...(waiting && { waiting: waiting.map(entryOf) }) };
}

const narrowed =
  (get: Get, namespace = ''): Get =>
  (path, isOptional) =>
    get(pathInNamespace(path, namespace), isOptional);

export async function readReport(everywhere: Get, options: ReportOptions = {}): Promise<Report> {
  const { namespace = '', clock = new Clock(Date.now()), passed, onlyWorkloads } = options;
  const [get, optional] = [narrowed(everywhere, namespace), optionally(narrowed(everywhere, namespace))];
  const [candidates, entries, balancers] = [new Candidates(), [] as EntryPoint[], [] as Unaddressed[]];
  const [pods, workloads, events, nodes, edge, ofServer, services, slices, ofAutoscalers] = await Promise.all([
    readPods(get, candidates),
    readWorkloads(get, candidates),
    readEvents(get),
    readNodes(get),
    readIngresses(optional, (ingress) => entries.push(...[entryOfIngress(ingress) ?? []].flat())),
    readServerEntries(get, namespace),
    summarizeAll(optional, '/api/v1/services', (service) => {
      balancers.push(...[unaddressed(service) ?? []].flat());
      return summarizeService(service);
    }),
    summarizeAll(optional, '/apis/discovery.k8s.io/v1/endpointslices', summarizeSlice),
    autoscalerWarnings(optional),
  ]);
  const isProven = (workload: string, revision: string): boolean => pods.proven.has(`${workload} ${revision}`);
  const released = (): Promise<Set<string>> => readReleased(everywhere, namespace);
  const [ofWorkloads, ofClaims, ofPolicies] = await Promise.all([
    judgeWorkloads(everywhere, clock, { pods: pods.unready, workloads, events, isProven, released }),
    claimWarnings(optional, pods.claims, events.causes),
    policyWarnings(optional, nodes),
  ]);
  const followed = services && slices && !onlyWorkloads ? [...entries, ...ofServer] : [];
  const known = new Services(
    services ?? [],
    slices ?? [],
    async () => candidates,
    unhandledOnDemand(everywhere),
    ofWorkloads,
  );
  const ofEntries = await judgeEntryPoints(get, followed, known, clock, passed);
  for (const [probe, version] of ofEntries.passed) passed?.set(probe, version);
  const ofServices = [
    balancerWarnings(balancers, events),
    await serviceWarnings(services ?? [], known, ofEntries.settled),
  ];
  const others = [ofClaims, ofAutoscalers, ofPolicies, ...ofServices];
  return {
    ...verdictOf([...ofWorkloads, ...ofEntries.findings]),
    warnings: [...warningsOf(events.warnings, pods.warnings, others), ...edge.warnings, ...ofEntries.warnings],
    ingresses: edge.ingresses,
    ...((pods.areSimulated || Boolean(nodes.simulated?.length)) && { simulated: true }),
  };
}

/** Has no verdict. */
export const readIngressReport = async (get: Get, { namespace }: ReportOptions = {}): Promise<Report> => ({
  notReady: [],
  ...(await readIngresses(narrowed(get, namespace))),
});

/** By label, and without those that the causes of the same object repeat. */
export function warningsToShow({ notReady, warnings }: Report): Map<string, Report['warnings']> {
  const causes = new Map(notReady.map((one) => [labelOf(one), one.causes]));
  const isNew = (one: Report['warnings'][number]): boolean =>
    !causes.get(labelOf(one))?.some((cause) => cause.startsWith(lineOf(one)));
  return Map.groupBy(warnings.filter(isNew), labelOf);
}
