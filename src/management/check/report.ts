/** Finds the workloads of a cluster that are not ready, and what else is wrong in it. The command and the console share it. */

import { inNamespace, nameOf } from '../../apiserver/resources/change.ts';
import { controllerOf, isDeleting, isReady, isTerminal, phaseOf } from '../../apiserver/resources/controlled.ts';
import {
  type Problem,
  problemLines,
  RESOLVED,
  WARNINGS,
  WORKLOAD,
  workloadOf,
} from '../../apiserver/resources/pod-warnings.ts';
import {
  conditionWith,
  describeProblem,
  podCauses,
  podState,
  shortfallOf,
  WORKLOAD_PATHS,
  withoutPodName,
  workloadCauses,
} from '../../apiserver/resources/readiness.ts';
import { at, objects, size, text } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { type IngressReport, readIngresses } from './ingresses.ts';
import { type Get, listAll } from './read.ts';
import { autoscalerWarnings, claimWarnings, type Warnings } from './warnings.ts';

const MAX_CAUSES = 5;
const NO_NODES = 'the cluster has no nodes (see --simulated-nodes)';

export interface Subject {
  kind: string;
  namespace: string;
  name: string;
}

export const labelOf = ({ kind, namespace, name }: Subject): string => `${kind} ${namespace}/${name}`;

export interface Report {
  notReady: (Subject & { status: string; causes: string[] })[];
  warnings: (Subject & Problem)[];
  ingresses: IngressReport['ingresses'];
}

interface UnreadyPod {
  uid: string;
  isFailed: boolean;
  causes: string[];
  state: string | undefined;
}

/** What the pods of one workload say. */
interface Group {
  unready: UnreadyPod[];
  warnings: Set<string>;
}

/** By `NAMESPACE/KIND/NAME` of the workload. */
type Groups = Map<string, Group>;

function subjectOf(id: string): Subject {
  const [namespace = '', kind = '', ...name] = id.split('/');
  return { kind, namespace, name: name.join('/') };
}

const claimsOf = (pod: KubeObject): string[] =>
  objects(at(pod, 'spec', 'volumes')).map(({ name, persistentVolumeClaim }) =>
    text(at(persistentVolumeClaim, 'claimName') ?? `${nameOf(pod)}-${name}`),
  );

/** Adds `NAMESPACE/NAME` of the pods' claims to `claims`. */
async function readPods(get: Get, claims: Set<string>): Promise<Groups> {
  const groups: Groups = new Map();
  for await (const pod of listAll(get, '/api/v1/pods')) {
    if (isDeleting(pod)) continue;
    const id = inNamespace(pod, workloadOf(pod));
    const group = groups.get(id) ?? { unready: [], warnings: new Set() };
    groups.set(id, group);
    for (const line of problemLines(pod, WARNINGS)) group.warnings.add(withoutPodName(line));
    const resize = conditionWith(pod, 'PodResizePending', 'True');
    if (resize !== undefined) group.warnings.add(`Resize${describeProblem(resize)}`);
    for (const name of claimsOf(pod)) claims.add(inNamespace(pod, name));
    if (isReady(pod) || phaseOf(pod) === 'Succeeded') continue;
    group.unready.push({
      uid: pod.metadata.uid!,
      isFailed: isTerminal(pod),
      causes: podCauses(pod),
      state: podState(pod),
    });
  }
  return groups;
}

interface Events {
  /** By the uid of their object. */
  causes: Map<string, string[]>;
  /** By workload. They tell of pods that are gone, such as a chart's hooks. */
  warnings: Warnings;
}

async function readEvents(get: Get): Promise<Events> {
  const uidOf = (event: KubeObject): string => text(at(event, 'involvedObject', 'uid'));
  const resolved = new Set(
    await Array.fromAsync(
      listAll(get, '/api/v1/events', `reason=${RESOLVED}`),
      (one) => `${uidOf(one)} ${one.message}`,
    ),
  );
  const { causes, warnings }: Events = { causes: new Map(), warnings: new Map() };
  for await (const event of listAll(get, '/api/v1/events', 'type=Warning')) {
    const [uid, line, workload] = [uidOf(event), describeProblem(event), event.metadata.annotations?.[WORKLOAD]];
    const id = inNamespace(event, workload);
    // A pod's status says whether it is still unschedulable.
    if (event.reason === 'FailedScheduling' || resolved.has(`${uid} ${line}`)) continue;
    if (workload === undefined) causes.set(uid, [line, ...(causes.get(uid) ?? [])].slice(0, MAX_CAUSES));
    else warnings.set(id, (warnings.get(id) ?? new Set()).add(withoutPodName(line)));
  }
  return { causes, warnings };
}

/** Failed pods may be long past, so they explain only what the others do not. */
function causesAmong(pods: readonly UnreadyPod[], events: Events): string[] {
  const causesOf = ({ uid, causes, state }: UnreadyPod): string[] =>
    causes.length > 0 ? causes : (events.causes.get(uid) ?? (state ? [state] : []));
  const current = pods.filter(({ isFailed }) => !isFailed).flatMap(causesOf);
  return current.length > 0 ? current : pods.flatMap(causesOf);
}

function entryOf(id: string, status: string, causes: readonly string[]): Report['notReady'][number] {
  return { ...subjectOf(id), status, causes: [...new Set(causes.map(withoutPodName))].slice(0, MAX_CAUSES) };
}

async function unreadyOfKind(
  get: Get,
  kind: string,
  path: string,
  groups: Groups,
  events: Events,
): Promise<Report['notReady']> {
  const found: { entry: Report['notReady'][number]; cronJob: string; createdAt: string }[] = [];
  /** By the uid of a CronJob. A run that succeeds makes up for the earlier ones. */
  const lastSuccess = new Map<string, string>();
  for await (const workload of listAll(get, path)) {
    const [owner, createdAt] = [controllerOf(workload), text(workload.metadata.creationTimestamp)];
    if (isDeleting(workload) || (owner?.kind === 'Deployment' && kind === 'ReplicaSet')) continue;
    const cronJob = owner?.kind === 'CronJob' ? owner.uid : '';
    if (cronJob && at(workload, 'status', 'completionTime') && createdAt > (lastSuccess.get(cronJob) ?? ''))
      lastSuccess.set(cronJob, createdAt);
    const id = inNamespace(workload, `${kind}/${nameOf(workload)}`);
    const pods = groups.get(id)?.unready ?? [];
    const status = shortfallOf(
      kind,
      workload,
      pods.some(({ isFailed }) => !isFailed),
    );
    if (status === undefined) continue;
    const causes = [...workloadCauses(workload), ...causesAmong(pods, events)];
    found.push({
      entry: entryOf(id, status, causes.length > 0 ? causes : (events.causes.get(workload.metadata.uid!) ?? [])),
      cronJob,
      createdAt,
    });
  }
  return found
    .filter(({ cronJob, createdAt }) => createdAt >= (lastSuccess.get(cronJob) ?? ''))
    .map(({ entry }) => entry);
}

/** Bare pods, and those of operators. */
function unreadyOthers(groups: Groups, events: Events): Report['notReady'] {
  return [...groups].flatMap(([id, { unready }]) => {
    if (unready.length === 0 || Object.hasOwn(WORKLOAD_PATHS, subjectOf(id).kind)) return [];
    return entryOf(
      id,
      unready.every(({ isFailed }) => isFailed) ? 'failed' : 'not ready',
      causesAmong(unready, events),
    );
  });
}

function warningsOf(groups: Groups, events: Events, others: readonly Warnings[]): Report['warnings'] {
  // A workload's present pods overrule its events.
  const all = new Map([
    ...events.warnings,
    ...[...groups].map(([id, { warnings }]) => [id, warnings] as const),
    ...others.flatMap((one) => [...one]),
  ]);
  return [...all.keys()].sort().flatMap((id) =>
    [...all.get(id)!].map((line) => {
      const [reason = '', ...rest] = line.split(': ');
      return { ...subjectOf(id), reason, message: rest.join(': ') };
    }),
  );
}

export async function readReport(get: Get): Promise<Report> {
  const claims = new Set<string>();
  const [groups, events, edge, ofAutoscalers] = await Promise.all([
    readPods(get, claims),
    readEvents(get),
    readIngresses(get),
    autoscalerWarnings(get),
  ]);
  const ofKinds = Object.entries(WORKLOAD_PATHS).map(([kind, path]) => unreadyOfKind(get, kind, path, groups, events));
  const [ofClaims, ...unready] = await Promise.all([claimWarnings(get, claims, events.causes), ...ofKinds]);
  const notReady = [...unready.flat(), ...unreadyOthers(groups, events)];
  const unexplained = notReady.filter(({ causes }) => causes.length === 0);
  const nodes = unexplained.length > 0 ? ((await get('/api/v1/nodes?limit=1')) as KubeObject | undefined) : undefined;
  if (nodes !== undefined && size(nodes.items) === 0) for (const { causes } of unexplained) causes.push(NO_NODES);
  return {
    notReady,
    warnings: [...warningsOf(groups, events, [ofClaims, ofAutoscalers]), ...edge.warnings],
    ingresses: edge.ingresses,
  };
}

/** Leaves the workloads out. */
export const readIngressReport = async (get: Get): Promise<Report> => ({ notReady: [], ...(await readIngresses(get)) });
