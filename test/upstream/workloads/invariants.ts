/** What must hold after every write, in both clusters. Each check needs the order of only one watch. */
import type { Tree } from '../../e2e/api.ts';
import type { Kind } from './mirror.ts';
import { POOL_SIZE } from './nodes.ts';
import { hasCondition, indexOf, isActive, isDeleting, isReady, type Site } from './site.ts';

const ordinalOf = ({ metadata }: Tree): number => Number(metadata.name.split('-').at(-1));
const isServing = (pod: Tree): boolean => isActive(pod) && isReady(pod);
const beginsDeletion = (before: Tree, after: Tree): boolean =>
  before !== undefined && !isDeleting(before) && (after === undefined || isDeleting(after));
const scaled = (value: number | string, of: number): number =>
  typeof value === 'number' ? value : (Number.parseInt(value, 10) * of) / 100;

/** The fewest ready pods and the most replicas that a rollout may have. */
function boundsOf(kind: Kind, spec: Tree, readyAtStart: number): [least: number, most: number] {
  const { replicas = POOL_SIZE } = spec;
  if (kind === 'statefulset') return [Math.min(replicas, readyAtStart) - 1, replicas];
  const rolling = (spec.strategy ?? spec.updateStrategy)?.rollingUpdate;
  if (!rolling) return [kind === 'deployment' ? 0 : replicas, replicas];
  const surge = Math.ceil(scaled(rolling.maxSurge, replicas));
  // A surge replaces a node's pod without regard to the nodes that have no ready one.
  if (kind === 'daemonset' && surge > 0) return [readyAtStart, replicas + surge];
  return [replicas - Math.floor(scaled(rolling.maxUnavailable, replicas)), replicas + surge];
}

export class Invariants {
  readonly #site: Site;
  readonly #kind: Kind;
  /** The specs that a controller may be acting on: those since the site last settled. */
  #specs: Tree[] = [];
  /** The same since it last settled without rejections, for a ReplicaSet may still owe writes from then. */
  #owed: Tree[] = [];
  #readyAtStart = 0;
  /** Ready pods that trouble has taken away since then. */
  #injected = 0;
  /** Ordinals whose claims may go. */
  readonly #released = new Set<number>();
  /** Indexes, or uids of pods without one. */
  readonly #completed = new Set<string>();
  /** A claim went with its pod although the scale-down had been reverted. */
  hasForfeitedClaim = false;

  constructor(site: Site, kind: Kind) {
    this.#site = site;
    this.#kind = kind;
    site.side.mirror.listen(site.namespace, (changed, before, after) => {
      if (changed === 'claim') this.#checkClaim(before, after);
      if (changed === 'replicaset' && kind === 'deployment') this.#checkSurge(before, after);
      if (changed !== 'pod') return;
      if (kind === 'job') this.#checkRuns(before, after);
      else this.#checkAvailability(before, after);
      if (kind === 'statefulset') this.#release(before, after);
    });
  }

  /** Call it before the write. */
  expect(fields: Tree): void {
    const spec = { ...this.#specs.at(-1), ...fields };
    this.#specs.push(spec);
    this.#owed.push(spec);
  }

  settled(): void {
    this.#specs = this.#specs.slice(-1);
    if (this.#site.isObstructed) return;
    this.#owed = [...this.#specs];
    this.#readyAtStart = this.#site.all('pod').filter(isServing).length;
    this.#injected = 0;
  }

  /** A claim goes with a pod that was scaled away, or that was lost while it still owned the claim. */
  #release(before: Tree, after: Tree): void {
    if (!beginsDeletion(before, after)) return;
    const { deleted, side } = this.#site;
    const { uid } = before.metadata;
    const isInjected = deleted.has(uid) || side.nodes.lost.has(before.spec.nodeName);
    const owns = this.#site.all('claim').some(({ metadata }) => metadata.ownerReferences?.[0]?.uid === uid);
    this.hasForfeitedClaim ||= isInjected && owns && !this.#isScaledAway(ordinalOf(before));
    if ((isInjected && owns) || this.#isScaledAway(ordinalOf(before))) this.#released.add(ordinalOf(before));
  }

  #isScaledAway(ordinal: number): boolean {
    return this.#specs.some(({ replicas }) => ordinal >= replicas);
  }

  #checkClaim(before: Tree, after: Tree): void {
    if (!beginsDeletion(before, after)) return;
    const ordinal = ordinalOf(before);
    this.hasForfeitedClaim ||= ordinal < this.#specs.at(-1).replicas;
    const mayGo = this.#released.delete(ordinal) || this.#isScaledAway(ordinal);
    if (!mayGo || this.#specs[0].persistentVolumeClaimRetentionPolicy.whenScaled === 'Retain')
      this.#site.report(`the claim ${before.metadata.name} is lost`);
  }

  #bounds(): [least: number, most: number][] {
    return this.#owed.map((spec) => boundsOf(this.#kind, spec, this.#readyAtStart));
  }

  /** Scaling is spread over a Deployment's ReplicaSets without regard to the bounds. */
  get #isScaling(): boolean {
    return this.#kind === 'deployment' && this.#owed.some(({ replicas }) => replicas !== this.#owed[0].replicas);
  }

  #checkSurge(before: Tree, after: Tree): void {
    if (after === undefined || after.spec.replicas <= (before?.spec.replicas ?? 0) || this.#isScaling) return;
    const total = this.#site.all('replicaset').reduce((sum, { spec }) => sum + spec.replicas, 0);
    const most = Math.max(...this.#bounds().map(([, most]) => most));
    if (total > most) this.#site.report(`the ReplicaSets grew to ${total} replicas, above the bound of ${most}`);
  }

  #checkAvailability(before: Tree, after: Tree): void {
    if (before === undefined || !isServing(before) || (after !== undefined && isServing(after))) return;
    const { deleted, side } = this.#site;
    if (!beginsDeletion(before, after) || deleted.has(before.metadata.uid) || side.nodes.lost.has(before.spec.nodeName))
      this.#injected++;
    else if (!this.#isScaling && !this.#isSurplus(before)) {
      const ready = this.#site.all('pod').filter(isServing).length;
      const least = Math.min(...this.#bounds().map(([least]) => least)) - this.#injected;
      if (ready < least) this.#site.report(`a deletion left ${ready} ready pods, below the bound of ${least}`);
    }
  }

  #isSurplus(pod: Tree): boolean {
    return this.#kind === 'statefulset' && this.#isScaledAway(ordinalOf(pod));
  }

  #checkRuns(before: Tree, after: Tree): void {
    if (after === undefined) return;
    const index = indexOf(after);
    // A pod that has lost its finalizer is one that the controller gave up.
    const counts = (pod: Tree): boolean => !isDeleting(pod) && pod.metadata.finalizers !== undefined;
    if (after.status.phase === 'Succeeded' && counts(after)) this.#completed.add(index ?? after.metadata.uid);
    if (before !== undefined) return;
    const running = this.#site.all('pod').filter((pod) => isActive(pod) && counts(pod));
    if (index !== undefined && (this.#completed.has(index) || running.filter((pod) => indexOf(pod) === index)[1]))
      this.#site.report(`index ${index} runs twice`);
    if (running.length + this.#completed.size > this.#specs[0].completions)
      this.#site.report('the Job runs more often than it has completions');
    if (running.length > Math.max(...this.#specs.map(({ parallelism }) => parallelism)))
      this.#site.report('the Job exceeds its parallelism');
  }
}

/** Whether a Job lacks pods, as it does during the delay after a failure. */
export function lacksPods(site: Site, job: Tree): boolean {
  const { suspend, parallelism, completions } = job.spec;
  if (suspend || hasCondition(job, 'Complete') || site.isObstructed) return false;
  const { active = 0, succeeded = 0, terminating = 0 } = job.status;
  const holding = job.spec.podReplacementPolicy === 'Failed' ? terminating : 0;
  return succeeded === completions || active + holding < Math.min(parallelism, completions - succeeded);
}
