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
  entryOfBalancer,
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
import { type Get, listAll, optionally, PAGE_OBJECTS, pathInNamespace, readFirst, summarizeAll } from './read.ts';
import { type Routes, readRoutes } from './routes.ts';
import { Candidates, candidatesOnDemand } from './selectors.ts';
import { type Service, Services, type Slice, summarizeService, summarizeSlice } from './services.ts';
import { judgeWorkloads, readReleased } from './verdict.ts';
import { autoscalerWarnings, claimWarnings, type Warnings } from './warnings.ts';

const [SERVICES, SLICES] = ['/api/v1/services', '/apis/discovery.k8s.io/v1/endpointslices'];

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
  /** Those of Ingresses, then of HTTPRoutes, then of Gateways. */
  ingresses: IngressReport['ingresses'];
  simulated?: true;
}

export interface ReportOptions {
  /** Empty for all. */
  namespace?: string;
  clock?: Clock;
  /** Updated in place, so that a caller that polls requests each URL until it has passed. */
  passed?: Passed;
  /** Leaves Ingresses, HTTPRoutes, load balancers, webhooks and aggregated APIs out of the verdict, and so sends them no request. */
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

interface ListedServices {
  services: Service[] | undefined;
  balancers: Unaddressed[];
  entries: EntryPoint[];
  /** Undefined if they are too many to keep. */
  whole: KubeObject[] | undefined;
}

async function readServices(get: Get): Promise<ListedServices> {
  const [balancers, entries, whole] = [[] as Unaddressed[], [] as EntryPoint[], [] as KubeObject[]];
  const services = await summarizeAll(get, SERVICES, (service) => {
    balancers.push(...[unaddressed(service) ?? []].flat());
    entries.push(...[entryOfBalancer(service) ?? []].flat());
    if (whole.length < PAGE_OBJECTS) whole.push(service);
    return summarizeService(service);
  });
  return { services, balancers, entries, whole: whole.length === services?.length ? whole : undefined };
}

interface Beyond extends Pick<Routes, 'entries' | 'warnings'> {
  services: Service[];
  slices: Slice[];
}

/** For the report of one namespace: the Services of others to which its routes lead. Unreadable ones leave `entries`. */
async function readBeyond(everywhere: Get, own: string, routes: readonly EntryPoint[]): Promise<Beyond> {
  const beyond: Beyond = { services: [], slices: [], entries: [], warnings: [] };
  const others = new Set(routes.flatMap(({ backends }) => backends.map(({ namespace }) => namespace)));
  const hidden = new Set<string>();
  for (const namespace of own === '' ? [] : [...others].filter((one) => one !== own)) {
    const get = optionally(narrowed(everywhere, namespace));
    const services = await summarizeAll(get, SERVICES, summarizeService);
    const slices = services && (await summarizeAll(get, SLICES, summarizeSlice));
    if (slices === undefined) hidden.add(namespace);
    else [beyond.services, beyond.slices] = [beyond.services.concat(services!), beyond.slices.concat(slices)];
  }
  for (const route of routes) {
    const { kind, namespace, name, backends } = route;
    beyond.entries.push({ ...route, backends: backends.filter((one) => !hidden.has(one.namespace)) });
    for (const one of backends.filter((backend) => hidden.has(backend.namespace))) {
      const message = `its Service ${one.namespace}/${one.name} was not checked, because you may not list that namespace's Services and EndpointSlices`;
      beyond.warnings.push({ kind, namespace, name, reason: 'NotFollowed', message });
    }
  }
  return beyond;
}

export async function readReport(everywhere: Get, options: ReportOptions = {}): Promise<Report> {
  const { namespace = '', clock = new Clock(Date.now()), passed, onlyWorkloads } = options;
  const [get, optional] = [narrowed(everywhere, namespace), optionally(narrowed(everywhere, namespace))];
  const [candidates, entries] = [new Candidates(), [] as EntryPoint[]];
  const listing = readServices(optional);
  const [pods, workloads, events, nodes, edge, routes, ofServer, listed, slices, ofAutoscalers] = await Promise.all([
    readPods(get, candidates),
    readWorkloads(get, candidates),
    readEvents(get),
    readNodes(get),
    readIngresses(
      optional,
      (ingress) => entries.push(...[entryOfIngress(ingress) ?? []].flat()),
      async () => (await listing).whole,
    ),
    readRoutes(get),
    readServerEntries(get, namespace),
    listing,
    summarizeAll(optional, SLICES, summarizeSlice),
    autoscalerWarnings(optional),
  ]);
  const { services, balancers } = listed;
  const follows = services && slices && !onlyWorkloads;
  const isProven = (workload: string, revision: string): boolean => pods.proven.has(`${workload} ${revision}`);
  const released = (): Promise<Set<string>> => readReleased(everywhere, namespace);
  const [ofWorkloads, ofClaims, ofPolicies, beyond] = await Promise.all([
    judgeWorkloads(everywhere, clock, { pods: pods.unready, workloads, events, isProven, released }),
    claimWarnings(optional, pods.claims, events.causes),
    policyWarnings(optional, nodes),
    readBeyond(everywhere, namespace, follows ? routes.entries : []),
  ]);
  const followed = follows ? [...entries, ...beyond.entries, ...listed.entries, ...ofServer] : [];
  const onDemand = candidatesOnDemand(everywhere);
  const known = new Services(
    [...(services ?? []), ...beyond.services],
    [...(slices ?? []), ...beyond.slices],
    async (place, selector) => (namespace === '' || place === namespace ? candidates : onDemand(place, selector)),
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
    warnings: [
      ...warningsOf(events.warnings, pods.warnings, others),
      ...[edge, routes, beyond, ofEntries].flatMap((one) => one.warnings),
    ],
    ingresses: [...edge.ingresses, ...routes.ingresses],
    ...((pods.areSimulated || Boolean(nodes.simulated?.length)) && { simulated: true }),
  };
}

/** Has no verdict. */
export async function readRouteReport(get: Get, { namespace }: ReportOptions = {}): Promise<Report> {
  const { ingresses, warnings } = await readRoutes(narrowed(get, namespace));
  return { notReady: [], ingresses, warnings };
}

/** Has no verdict. It includes {@link readRouteReport}. */
export async function readIngressReport(get: Get, options: ReportOptions = {}): Promise<Report> {
  const both = await Promise.all([readIngresses(narrowed(get, options.namespace)), readRouteReport(get, options)]);
  return {
    notReady: [],
    ingresses: both.flatMap((one) => one.ingresses),
    warnings: both.flatMap((one) => one.warnings),
  };
}

/** By label, and without those that the causes of the same object repeat. */
export function warningsToShow({ notReady, warnings }: Report): Map<string, Report['warnings']> {
  const causes = new Map(notReady.map((one) => [labelOf(one), one.causes]));
  const isNew = (one: Report['warnings'][number]): boolean =>
    !causes.get(labelOf(one))?.some((cause) => cause.startsWith(lineOf(one)));
  return Map.groupBy(warnings.filter(isNew), labelOf);
}
