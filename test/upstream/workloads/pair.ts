/** A namespace in both clusters: applies a change to both, and waits until they agree. */
import type { Tree } from '../../e2e/api.ts';
import type { Change } from './changes.ts';
import { type Clock, TICK_MS } from './clock.ts';
import type { Clusters } from './clusters.ts';
import { lacksPods } from './invariants.ts';
import { dueWrite, runKubelet } from './kubelet.ts';
import { type Kind, pathTo, succeeded } from './mirror.ts';
import { isActive, Site } from './site.ts';
import { type Detail, stateOf, surplus } from './state.ts';

/** Longer than the second by which the Job controller batches. */
const QUIET_TICKS = 3;
/** So long without a write, a difference is taken to be final. */
export const PATIENCE_TICKS = 40;
/** Ends the wait for controllers that never stop writing. */
const SETTLE_TICKS = 400;
/** Backoff that began this recently ends within the patience. */
const BRIEF_MS = 8_000;
const OWNERS: readonly Kind[] = ['deployment', 'replicaset', 'controller', 'statefulset', 'daemonset', 'job', 'budget'];

/** Whether something is sure to happen, although nothing may be written for a while. */
function isBusy(site: Site): boolean {
  const mayBind = ![...site.rules].some(({ target, code }) => target === 'bind-pods' && code);
  const waits = (pod: Tree): boolean => mayBind && isActive(pod) && pod.spec.nodeName === undefined;
  return (
    site.all('pod').some((pod) => waits(pod) || dueWrite(site, pod) !== undefined) ||
    site.all('job').some((job) => lacksPods(site, job))
  );
}

/** Cuts the backoff of the site's workloads short. */
async function wake(site: Site): Promise<void> {
  const metadata = { labels: { woken: `${Date.now()}` } };
  for (const kind of OWNERS) for (const one of site.all(kind)) await site.api.merge(pathTo(kind, one), { metadata });
  site.lastWrite = Date.now();
}

export class Pair {
  readonly sites: readonly [ours: Site, theirs: Site];
  readonly history: string[] = [];
  readonly #clock: Clock;
  readonly #kubelets: (() => void)[];
  #obstructedSince: number | undefined;
  #isRelieved = false;

  constructor({ sides, clock }: Clusters, namespace: string, pool: string) {
    this.sites = [new Site(sides[0], namespace, pool), new Site(sides[1], namespace, pool)];
    this.#clock = clock;
    this.#kubelets = this.sites.map(runKubelet);
  }

  get faults(): string[] {
    return this.sites.flatMap(({ faults }) => faults);
  }

  /** Creates the namespace, subject to the webhook for the writes that these changes concern. */
  async open(changes: readonly Change[]): Promise<void> {
    const labels = Object.fromEntries(changes.flatMap(({ target }) => (target ? [[target, 'true']] : [])));
    for (const { api, namespace } of this.sites)
      await succeeded(api.post('/api/v1/namespaces', { metadata: { name: namespace, labels } }));
    if (!(await this.#clock.within(SETTLE_TICKS, () => this.sites.every((site) => site.all('account').length > 0))))
      throw new Error('The namespace gets no service account.');
  }

  async apply(change: Change): Promise<void> {
    this.history.push(change.title);
    for (const site of this.sites) [site.lastWrite, site.rejected] = [Date.now(), 0];
    await Promise.all(this.sites.map((site) => change.apply(site)));
    this.#isRelieved ||= change.relieves === true;
    for (const site of this.sites) site.lastWrite = Date.now();
    for (const sync of this.#kubelets) sync();
  }

  /** Returns the differences that remain. Without `detail`, it only waits. */
  async settle(detail: Detail | undefined, patience = PATIENCE_TICKS): Promise<string[]> {
    const [ours, theirs] = this.sites;
    const wokenAt = new Map<Site, string>();
    const wakeOnce = async (site: Site): Promise<boolean> => {
      const state = stateOf(site, 'effects').join();
      if (wokenAt.get(site) === state) return false;
      wokenAt.set(site, state);
      await wake(site);
      return true;
    };
    for (const start = Date.now(); this.#clock.ticksSince(start) < SETTLE_TICKS; await this.#clock.tick()) {
      if (this.faults.length > 0) return [];
      if (ours.isObstructed) this.#obstructedSince ??= start;
      const quiet = this.#clock.ticksSince(Math.max(ours.lastWrite, theirs.lastWrite));
      if (quiet < QUIET_TICKS || ours.delayed + theirs.delayed > 0) continue;
      const differences = detail === undefined ? [] : this.#differences(detail);
      const mayBackOff = this.#isRelieved || theirs.all('quota').length > 0;
      // Upstream's backoff has no useful bound, and it misses some changes, such as the end of a StatefulSet's claim.
      if ((mayBackOff || differences.length > 0) && (await wakeOnce(theirs))) continue;
      const isLong = Date.now() - (this.#obstructedSince ?? start) > BRIEF_MS + quiet * TICK_MS;
      if (mayBackOff && (detail === undefined || (isLong && differences.length > 0)) && (await wakeOnce(ours)))
        continue;
      if (quiet < patience && (differences.length > 0 || this.sites.some(isBusy))) continue;
      this.#isRelieved = false;
      if (!ours.isObstructed) this.#obstructedSince = undefined;
      return differences;
    }
    return ['the controllers do not stop writing'];
  }

  #differences(detail: Detail): string[] {
    const level = detail === 'exact' && this.sites[0].isObstructed ? 'effects' : detail;
    const [ours, theirs] = this.sites.map((site) => stateOf(site, level)) as [string[], string[]];
    return [
      ...surplus(ours, theirs).map((line) => `only here: ${line}`),
      ...surplus(theirs, ours).map((line) => `reference: ${line}`),
    ];
  }
}
