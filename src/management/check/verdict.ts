/**
 * Decides which workloads have failed, are starting or are waiting. The report passes all pods and workloads. The health
 * controller passes only those with the index term `failing`, so nothing else may lead to `failed`, except where no
 * controller runs.
 */
import { isTerminal } from '../../apiserver/resources/controlled.ts';
import { type PodHealth, podStateOf, READY_MS, SLOW_MS } from '../../apiserver/resources/health/pods.ts';
import { quotaKey, resourcesHeld } from '../../apiserver/resources/health/turns.ts';
import { lastSuccessOf, UNCHANGED_MS, type WorkloadHealth } from '../../apiserver/resources/health/workloads.ts';
import { withoutPodName } from '../../apiserver/resources/readiness.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { type Events, MAX_CAUSES } from './events.ts';
import { type Clock, type Finding, type Judgement, subjectOf, worstOf } from './findings.ts';
import { type Get, listAll, optionally, pathInNamespace, readFirst } from './read.ts';

const NO_NODES = 'the cluster has no nodes (see --simulated-nodes)';
const NO_SLICES =
  'NoResourceSlices: the cluster has no ResourceSlices, so no node offers devices. A driver publishes them on real nodes. On simulated nodes, apply a ResourceSlice yourself';
const IN_LINE = 'a pod waits for its turn, until other pods have finished';
const FINITE_PODS = 'spec.restartPolicy!=Always,status.phase!=Succeeded,status.phase!=Failed';
/** A controller reports a refused pod just before it writes its status. */
const SAME_RUN_MS = 5_000;

export interface Observed {
  pods: readonly PodHealth[];
  workloads: readonly WorkloadHealth[];
  events: Events;
  /** What the pods that end by themselves will release. It is asked at most once. */
  released(): Promise<Set<string>>;
  /** Whether a pod of this version of a workload is ready. */
  isProven?(workload: string, revision: string): boolean;
}

const ownerKey = (id: string): string => `${subjectOf(id).namespace}/${subjectOf(id).name}`;

/** The keys of the events on which the verdict depends. */
export const eventKeys = (pods: readonly PodHealth[], workloads: readonly WorkloadHealth[]): Set<string> =>
  new Set([
    ...pods.flatMap(({ isCreating, uid }) => (isCreating ? uid : [])),
    ...workloads.flatMap(({ refusal, uid, id }) => (refusal ? [uid, ownerKey(id)] : [])),
  ]);

const failed = (...causes: string[]): Judgement => ({ state: 'failed', causes });
const waiting = (...causes: string[]): Judgement => ({ state: 'waiting', causes });
const starting = (...causes: string[]): Judgement => ({ state: 'starting', causes });

function once<T>(read: () => Promise<T>): () => Promise<T> {
  let result: Promise<T> | undefined;
  return () => (result ??= read());
}

/** Undefined for a pod that will not end by itself, or has. */
export const resourcesReleased = (pod: KubeObject): string[] | undefined =>
  isTerminal(pod) || podStateOf(pod)?.state === 'failed' ? undefined : resourcesHeld(pod);

/** A user of one namespace sees only its pods. */
export async function readReleased(get: Get, namespace: string): Promise<Set<string>> {
  const released = new Set<string>();
  const widely: Get = async (path) => (await get(path, true)) ?? get(pathInNamespace(path, namespace), true);
  for await (const pod of listAll(widely, '/api/v1/pods', FINITE_PODS))
    for (const key of resourcesReleased(pod) ?? []) released.add(key);
  return released;
}

class Judge {
  readonly #get: Get;
  readonly #clock: Clock;
  readonly #observed: Observed;
  readonly #released: () => Promise<Set<string>>;
  readonly #hasNoSlices: () => Promise<boolean>;
  readonly hasNoNodes: () => Promise<boolean>;

  constructor(get: Get, clock: Clock, observed: Observed) {
    [this.#get, this.#clock, this.#observed] = [get, clock, observed];
    const isEmpty = (path: string) => once(async () => (await readFirst(get, path))?.length === 0);
    this.#released = once(observed.released);
    this.#hasNoSlices = isEmpty('/apis/resource.k8s.io/v1/resourceslices');
    this.hasNoNodes = isEmpty('/api/v1/nodes');
  }

  #causesOf({ uid, causes = [], hint }: Pick<PodHealth, 'uid' | 'causes' | 'hint'>): string[] {
    return causes.length > 0 ? causes : (this.#observed.events.causes.get(uid) ?? (hint ? [hint] : []));
  }

  async #failedPod(pod: PodHealth): Promise<Judgement> {
    const released = pod.lacks?.length ? await this.#released() : undefined;
    if (pod.lacks?.some((key) => released?.has(key))) return waiting(IN_LINE);
    const causes = this.#causesOf(pod);
    // An extended resource may come from a device plugin instead.
    const lacksSlices = pod.needsDevices && causes.some((one) => /all claims|a ResourceClaim/.test(one));
    return failed(...causes, ...(lacksSlices && (await this.#hasNoSlices()) ? [NO_SLICES] : []));
  }

  async pod(pod: PodHealth): Promise<Judgement> {
    const [clock, { events, isProven }] = [this.#clock, this.#observed];
    if (pod.state === 'failed' || clock.hasPassed(pod.deadline)) return this.#failedPod(pod);
    clock.needsPolling ||= pod.isCreating === true;
    if (pod.isCreating && events.blocked.has(pod.uid)) return failed(...this.#causesOf(pod));
    if (clock.isBefore(pod.delayedUntil))
      return waiting(`its probes wait until ${new Date(pod.delayedUntil!).toISOString().replace('.000', '')}`);
    const isInTime = pod.deadline !== undefined || clock.now < pod.createdAt + READY_MS;
    const isProgress = isInTime && !pod.causes?.length && isProven?.(pod.workload, pod.revision);
    if (isProgress) return waiting('other pods of this version are ready', ...this.#causesOf(pod));
    return (pod.state === 'waiting' ? waiting : starting)(...this.#causesOf(pod));
  }

  async #isMadeUpFor({ id, run }: WorkloadHealth): Promise<boolean> {
    if (run === undefined) return false;
    const path = `/apis/batch/v1/namespaces/${subjectOf(id).namespace}/cronjobs/${encodeURIComponent(run.cronJob)}`;
    return lastSuccessOf((await optionally(this.#get)(path)) as KubeObject | undefined) > run.createdAt;
  }

  async #refusal({ id, uid, refusal, failures }: WorkloadHealth): Promise<Judgement | undefined> {
    if (refusal === undefined) return undefined;
    const [{ since, lacksPods }, { blocked, rejected }] = [refusal, this.#observed.events];
    const event = [lacksPods && blocked.get(uid), failures === undefined && rejected.get(ownerKey(id))].find(
      (one) => one && one.at >= since - SAME_RUN_MS,
    );
    // Whatever ends a refusal changes the workload's status. Only a Job waits before its next attempt.
    this.#clock.needsPolling ||= !event && this.#clock.now < since + (failures === undefined ? UNCHANGED_MS : SLOW_MS);
    if (!event) return undefined;
    const isQueued = failures !== undefined && event.line.includes('exceeded quota');
    return isQueued && (await this.#released()).has(quotaKey(subjectOf(id).namespace))
      ? waiting(IN_LINE, event.line)
      : failed(event.line);
  }

  /** `ended` pods may be long past, so they explain only what the others do not. */
  async workload(own: WorkloadHealth, ended: PodHealth[], hasLivePods: boolean): Promise<Judgement | undefined> {
    const clock = this.#clock;
    const past = hasLivePods ? [] : ended.flatMap((pod) => this.#causesOf(pod));
    const known = [...own.causes, ...past];
    const causes = known.length > 0 || hasLivePods ? known : this.#causesOf({ ...own, causes: [] });
    const refusal = await this.#refusal(own);
    if (refusal !== undefined) return refusal;
    if (clock.hasPassed(own.deadline)) return (await this.#isMadeUpFor(own)) ? undefined : failed(...causes);
    if (own.shortfall === undefined) return undefined;
    const rejected = ended.filter(({ rejectedAt }) => rejectedAt !== undefined && clock.isBefore(rejectedAt + SLOW_MS));
    if (rejected.length > 0) return failed(...rejected.flatMap((pod) => this.#causesOf(pod)));
    if (hasLivePods) return undefined;
    if (own.plan !== undefined) return waiting(own.plan);
    if (own.failures === 0 && ended.length > 0)
      return waiting('it will try again, because its podFailurePolicy ignores the failure', ...past);
    if (own.unseenSince === undefined) return starting(...causes);
    if (await this.hasNoNodes()) return failed(NO_NODES);
    return (clock.hasPassed(own.unseenSince + UNCHANGED_MS) ? failed : starting)(...causes);
  }
}

function statusOf(kind: string, own: WorkloadHealth | undefined, { state }: Judgement, pods: PodHealth[]): string {
  if (kind === 'Job' && state === 'waiting') return 'in progress';
  if (own?.shortfall !== undefined) return own.shortfall;
  if (kind === 'Job') return 'not running';
  return pods.every((pod) => pod.isTerminal) ? 'failed' : 'not ready';
}

/** In the order of the workloads, and then bare pods and those of operators. */
export async function judgeWorkloads(get: Get, clock: Clock, observed: Observed): Promise<Finding[]> {
  const judge = new Judge(get, clock, observed);
  const groups = Map.groupBy(observed.pods, ({ workload }) => workload);
  const owners = new Map(observed.workloads.map((one) => [one.id, one]));
  const findings: Finding[] = [];
  for (const id of new Set([...owners.keys(), ...groups.keys()])) {
    const own = owners.get(id);
    const { live = [], ended = [] } = Object.groupBy(groups.get(id) ?? [], ({ state }) =>
      state === 'ended' ? state : 'live',
    );
    const ofOwn = own && (await judge.workload(own, ended, live.length > 0));
    const judgements = ofOwn ? [ofOwn] : [];
    for (const pod of live) judgements.push(await judge.pod(pod));
    const worst = worstOf(judgements);
    if (worst === undefined) continue;
    // What has failed as a whole is explained by the pods that held it up.
    const isWhole = judgements.every((one) => one === ofOwn || one.state !== 'failed') && worst.state === 'failed';
    const given = isWhole ? judgements.flatMap(({ causes }) => causes) : worst.causes;
    const causes = [...new Set(given.map(withoutPodName))].slice(0, MAX_CAUSES);
    if (causes.length === 0 && (await judge.hasNoNodes())) causes.push(NO_NODES);
    const subject = subjectOf(id);
    findings.push({ ...subject, status: statusOf(subject.kind, own, worst, live), state: worst.state, causes });
  }
  return findings;
}
