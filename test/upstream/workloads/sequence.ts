/** One troubled seed, played once in both clusters. */
import type { Tree } from '../../e2e/api.ts';
import type { Change } from './changes.ts';
import { type Clock, TICK_MS } from './clock.ts';
import type { Clusters } from './clusters.ts';
import { Invariants } from './invariants.ts';
import { PATIENCE_TICKS, Pair } from './pair.ts';
import { type Plan, planOf } from './plan.ts';
import { hasCondition, isActive, isReady, type Site } from './site.ts';
import { type Detail, identityOf } from './state.ts';
import { LINGER_MS } from './webhook.ts';

export interface Finding {
  /** How many changes had been made. */
  step: number;
  lines: string[];
}

const LAST_PATIENCE_TICKS = 3 * PATIENCE_TICKS;
const [FIRST_JOB_DELAY_MS, MAX_JOB_DELAY_MS] = [10_000, 600_000];

/** How long an unfinished Job may wait. The delay doubles with each failure, and all its pods may be on the lost node. */
function jobDelayMs(site: Site): number {
  const [job] = site.all('job');
  if (job === undefined || hasCondition(job, 'Complete')) return 0;
  return FIRST_JOB_DELAY_MS * 2 ** ((job.status.failed ?? 0) - 1);
}

const readyPodsOn = (site: Site, node: string): string[] =>
  site
    .all('pod')
    .filter((pod) => pod.spec.nodeName === node && isActive(pod) && isReady(pod))
    .map(identityOf);

const rejectsResizes = (site: Site): boolean =>
  [...site.rules].some(({ target, code }) => code && target === 'update-replicasets');

/** Upstream takes such a Deployment for one that is being scaled, and never continues its rollout. Gunwale does. */
function hasGivenUp(site: Site): boolean {
  const [deployment] = site.all('deployment');
  const isStale = (annotations: Record<string, string>): boolean =>
    Number(annotations['deployment.kubernetes.io/desired-replicas']) !== deployment.spec.replicas;
  return (
    deployment !== undefined &&
    !rejectsResizes(site) &&
    site.all('replicaset').some(({ spec, metadata }) => spec.replicas > 0 && isStale(metadata.annotations))
  );
}

/** A rollout halts while an old ReplicaSet cannot delete its pods. How far it got depends on when new ones became ready. */
function hasHalted(site: Site): boolean {
  const active = site.all('replicaset').filter(({ spec }) => spec.replicas > 0);
  return active.length > 1 && active.some(({ spec, status }) => status.availableReplicas > spec.replicas);
}

/**
 * A Deployment is scaled before it is rolled out. Whether its old ReplicaSet starts a pod in between is a race, which
 * shows while deleted pods linger.
 */
function racesWithRollout(site: Site, { replicas, template }: Tree): boolean {
  return (
    site.holdsTerminations && site.all('deployment').length > 0 && replicas !== undefined && template !== undefined
  );
}

export class Sequence {
  readonly seed: number;
  readonly plan: Plan;
  readonly pair: Pair;
  /** The first difference between the settled states. The seed continues, but only its outcome is compared. */
  difference: Finding | undefined;
  /** A broken invariant, a different outcome or an error. The seed stops. */
  failure: Finding | undefined;
  /** The settled states that were equal. */
  agreements = 0;
  readonly #clock: Clock;
  readonly #invariants: Invariants[];
  #isComparable = true;
  /** The fields that the last change has set, and those of earlier changes that a rejection held back until then. */
  #edited: Tree = {};
  /** The seed pauses at its first rejected write, to see the retries. */
  #hasLingered = false;

  constructor(clusters: Clusters, pool: string, seed: number, length: number) {
    this.seed = seed;
    this.plan = planOf(seed, length);
    this.pair = new Pair(clusters, `${pool}-seed-${seed}`, pool);
    this.#clock = clusters.clock;
    this.#invariants = this.pair.sites.map((site) => new Invariants(site, this.plan.kind));
  }

  /** Runs a part of the seed, unless it has failed. */
  async attempt(act: () => Promise<unknown>): Promise<void> {
    if (this.failure !== undefined) return;
    await act().catch((error: Error) => this.#fail([String(error.stack)]));
    this.#fail(this.pair.faults);
  }

  /** Plays the steps before `end`. */
  async advance(end: number): Promise<void> {
    while (this.pair.history.length < Math.min(end, this.plan.steps.length) && this.failure === undefined) {
      await this.attempt(() => this.beginStep());
      await this.attempt(() => this.finishStep());
    }
  }

  async beginStep(): Promise<void> {
    if (this.pair.history.length === 0) await this.pair.open(this.plan.steps);
    await this.#apply(this.plan.steps[this.pair.history.length]!);
  }

  async finishStep(): Promise<void> {
    await this.#compare('exact');
    if (!this.#hasLingered && this.pair.sites[0].rejected > 0 && this.pair.sites[0].isObstructed) {
      this.#hasLingered = true;
      await this.#clock.within(LINGER_MS / TICK_MS, () => this.pair.faults.length > 0);
    }
    for (const invariants of this.#invariants) invariants.settled();
  }

  /** A daemon pod is not replaced elsewhere, and it is an arbitrary choice on which nodes a halted rollout got further. */
  beforeLoss(node: string): void {
    const [ours, theirs] = this.pair.sites.map((site) => readyPodsOn(site, node).sort().join());
    if (this.plan.kind === 'daemonset' && ours !== theirs) this.#isComparable = false;
  }

  /** The pods of a lost node stop being ready and are evicted. Where they can be replaced, they are. */
  async surviveLoss(node: string): Promise<void> {
    this.pair.history.push(`lose the node ${node}`);
    const isHandled = (site: Site): boolean =>
      site
        .all('pod')
        .filter((pod) => pod.spec.nodeName === node && isActive(pod))
        .every((pod) => this.plan.kind === 'daemonset' && !isReady(pod));
    await this.#clock.within(LAST_PATIENCE_TICKS, () => this.pair.sites.every(isHandled));
    for (const site of this.pair.sites) if (!isHandled(site)) site.report('pods of the lost node still count');
    if (['replicaset', 'controller', 'daemonset'].includes(this.plan.kind)) await this.#compare('serving');
  }

  async rush(): Promise<void> {
    for (const change of this.plan.rush) await this.#apply(change);
  }

  async conclude(): Promise<void> {
    await this.pair.apply({ title: 'let everything finish', apply: (site) => (site.finishesJobs = true) });
    const isWaiting = (site: Site): boolean => this.#clock.ticksSince(site.lastWrite) * TICK_MS < jobDelayMs(site);
    await this.#clock.within(MAX_JOB_DELAY_MS / TICK_MS, () => !this.pair.sites.some(isWaiting));
    this.#fail(await this.pair.settle('outcome', LAST_PATIENCE_TICKS));
  }

  async #apply(change: Change): Promise<void> {
    if (change.spec !== undefined) for (const invariants of this.#invariants) invariants.expect(change.spec);
    this.#edited = { ...(rejectsResizes(this.pair.sites[1]) && this.#edited), ...change.spec };
    await this.pair.apply(change);
  }

  async #compare(detail: Detail): Promise<void> {
    const lines = await this.pair.settle(this.#isComparable ? detail : undefined);
    if (!this.#isComparable) return this.#fail(lines);
    if (lines.length === 0) this.agreements++;
    else if (!this.#mayDiffer()) this.difference = this.#print('differs', lines);
    this.#isComparable = lines.length === 0;
  }

  #mayDiffer(): boolean {
    const { sites } = this.pair;
    if (racesWithRollout(sites[1], this.#edited)) return true;
    return hasGivenUp(sites[1]) || sites.some(hasHalted) || this.#invariants[1]!.hasForfeitedClaim;
  }

  #fail(lines: string[]): void {
    if (lines.length > 0) this.failure ??= this.#print('fails', lines);
  }

  #print(verb: string, lines: string[]): Finding {
    const { history } = this.pair;
    console.log(`note seed ${this.seed} ${verb} after ${history.length} changes`);
    for (const line of lines.slice(0, 10)) console.log(`     ${line}`);
    for (const change of history) console.log(`       after: ${change}`);
    return { step: history.length, lines };
  }
}
