/** Finds the pods and pod templates that a Service's selector matches, and the nearest if it matches none. */
import { isDeleting, isReady, isTerminal } from '../../apiserver/resources/controlled.ts';
import { timeOf } from '../../apiserver/resources/health/pods.ts';
import { workloadOf } from '../../apiserver/resources/pod-warnings.ts';
import { conditionWith, WORKLOAD_PATHS } from '../../apiserver/resources/readiness.ts';
import { at, int, mapOf, objects, text } from '../../machinery/api/fields.ts';
import type { JsonValue, KubeObject } from '../../machinery/api/object.ts';
import { selectorString } from '../../machinery/printers/format.ts';
import { ownValue } from '../../util/own.ts';
import { type Get, listAll, pathInNamespace } from './read.ts';

/** Bounds the search for the nearest labels or names. */
export const MAX_COMPARED = 500;
/** Each selector costs a pass over a namespace's pods, so beyond so many they are all read once. */
const MAX_SELECTORS = 8;

export type Labels = Readonly<Record<string, string>>;

/** The pods of a workload that have the same labels, or its template. */
export interface Candidate {
  /** `KIND/NAME`. */
  workload: string;
  labels: Labels;
  ports: { name: string; number: number; protocol: string }[];
  /** Of a template: whether its workload wants no pod. */
  isIdle?: boolean;
  /** Of pods: when the last became ready. */
  readyAt?: number;
}

/** Gives at least the candidates that the selector matches. */
export type FindCandidates = (namespace: string, selector: Labels) => Promise<Candidates>;

export const workloadLabel = ({ workload }: Candidate): string => workload.replace('/', ' ');

/** Of the containers and sidecars. A Service does not reach other init containers. */
const portsOf = (spec: JsonValue | undefined): Candidate['ports'] =>
  [
    ...objects(at(spec, 'containers')),
    ...objects(at(spec, 'initContainers')).filter((one) => one.restartPolicy === 'Always'),
  ]
    .flatMap(({ ports }) => objects(ports))
    .map(({ name, containerPort, protocol }) => ({
      name: text(name),
      number: int(containerPort),
      protocol: text(protocol) || 'TCP',
    }));

/** The length of what remains of the longer text without the beginning and the end that both share. */
export function difference(a: string, b: string): number {
  const shorter = Math.min(a.length, b.length);
  let [start, end] = [0, 0];
  while (start < shorter && a[start] === b[start]) start++;
  while (start + end < shorter && a[a.length - 1 - end] === b[b.length - 1 - end]) end++;
  return Math.max(a.length, b.length) - start - end;
}

export const selects = (selector: Labels, labels: Labels): boolean =>
  Object.entries(selector).every(([key, value]) => ownValue(labels, key) === value);

/** How much a pod's labels suggest that a selector's entry means it. A shared key alone says nothing. */
function likeness(labels: Labels, key: string, wanted: string): number {
  const value = ownValue(labels, key);
  if (value === wanted) return 4;
  if (value !== undefined) return difference(value, wanted) <= Math.min(2, wanted.length - 1) ? 3 : 0;
  return Number(Object.values(labels).includes(wanted));
}

export class Candidates {
  readonly #known = new Map<string, Candidate>();
  /** By `NAMESPACE`, and by `NAMESPACE KEY=VALUE`. */
  readonly #index = new Map<string, Candidate[]>();

  #add(namespace: string, candidate: Candidate): void {
    const key = `${namespace} ${JSON.stringify({ ...candidate, readyAt: undefined })}`;
    const known = this.#known.get(key);
    if (known !== undefined && candidate.readyAt) known.readyAt = Math.max(known.readyAt ?? 0, candidate.readyAt);
    if (known !== undefined) return;
    this.#known.set(key, candidate);
    for (const term of [
      namespace,
      ...Object.entries(candidate.labels).map(([name, value]) => `${namespace} ${name}=${value}`),
    ])
      if (!this.#index.get(term)?.push(candidate)) this.#index.set(term, [candidate]);
  }

  addPod(pod: KubeObject): void {
    if (isDeleting(pod) || isTerminal(pod)) return;
    const { namespace = '', labels = {} } = pod.metadata;
    const ready = isReady(pod) && { readyAt: timeOf(conditionWith(pod, 'Ready', 'True')?.lastTransitionTime) };
    this.#add(namespace, { workload: workloadOf(pod), labels, ports: portsOf(pod.spec), ...ready });
  }

  /** Not for a Deployment's ReplicaSets, which keep the labels of its earlier versions. */
  addTemplate(kind: string, { metadata, spec, status }: KubeObject): void {
    if (metadata.deletionTimestamp || metadata.ownerReferences?.some((one) => one.kind === 'Deployment')) return;
    const template = mapOf(at(spec, 'template'));
    const wanted = at(spec, 'replicas') ?? at(status, 'desiredNumberScheduled') ?? at(status, 'active');
    this.#add(text(metadata.namespace), {
      workload: `${kind}/${metadata.name}`,
      labels: mapOf(at(template, 'metadata', 'labels')) as Labels,
      ports: portsOf(template.spec),
      isIdle: int(wanted) === 0,
    });
  }

  matching(namespace: string, selector: Labels): Candidate[] {
    const pairs = Object.entries(selector);
    const lists = pairs.map(([key, value]) => this.#index.get(`${namespace} ${key}=${value}`) ?? []);
    const [shortest = []] = lists.sort((a, b) => a.length - b.length);
    return shortest.filter(({ labels }) => selects(selector, labels));
  }

  /** The one that the Service was most likely meant to select. */
  nearest(namespace: string, service: string, selector: Labels): Candidate | undefined {
    const scoreOf = ({ workload, labels }: Candidate): number =>
      Object.entries(selector).reduce(
        (score, [key, value]) => score + likeness(labels, key, value),
        workload.endsWith(`/${service}`) ? 2 : 0,
      );
    const scored = (this.#index.get(namespace) ?? [])
      .slice(0, MAX_COMPARED)
      .map((one) => ({ one, score: scoreOf(one) }));
    const isAlone = scored.every(({ one }) => one.workload === scored[0]!.one.workload);
    return scored.filter(({ score }) => score > 0 || isAlone).sort((a, b) => b.score - a.score)[0]?.one;
  }
}

/** For a caller that has not listed all pods. It reads a namespace's templates once, and only the selected pods. */
export function candidatesOnDemand(get: Get): FindCandidates {
  const [candidates, reads] = [new Candidates(), new Map<string, Promise<void>>()];
  const asked = new Map<string, Set<string>>();
  const once = (key: string, read: () => Promise<void>): Promise<void> =>
    reads.get(key) ?? reads.set(key, read()).get(key)!;
  return async (namespace, selector) => {
    const own: Get = (path) => get(pathInNamespace(path, namespace), true);
    await once(namespace, async () => {
      for (const [kind, path] of Object.entries(WORKLOAD_PATHS))
        for await (const workload of listAll(own, path)) candidates.addTemplate(kind, workload);
    });
    const wanted = selectorString({ matchLabels: selector });
    const selectors = (asked.get(namespace) ?? new Set()).add(wanted);
    asked.set(namespace, selectors);
    const labels = selectors.size > MAX_SELECTORS ? '' : wanted;
    await once(`${namespace} ${labels}`, async () => {
      for await (const pod of listAll(own, '/api/v1/pods', '', labels)) candidates.addPod(pod);
    });
    return candidates;
  };
}
