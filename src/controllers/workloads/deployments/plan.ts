/**
 * Decides the next step of a Deployment. Every write of a ReplicaSet wakes the controller for the step after it.
 *
 * Unlike upstream, a rollout continues after scaling to the size that the only active ReplicaSet already has, and after
 * scaling a Recreate Deployment that has several active ones.
 */

import { isDeleting } from '../../../apiserver/resources/controlled.ts';
import { at, int } from '../../../machinery/api/fields.ts';
import { deepEqual, type JsonObject, type KubeObject } from '../../../machinery/api/object.ts';
import {
  allOf,
  currentAnnotations,
  expiredSets,
  newReplicaSet,
  REVISION,
  type SetSummary,
  type Sets,
  summarize,
} from './revisions.ts';
import {
  followSize,
  hasUndeletedPods,
  type Limits,
  limitsOf,
  type Resize,
  scaleDown,
  scaleUp,
  sizeAnnotations,
  toZero,
  wasScaled,
} from './scaling.ts';
import { deadlineOf, isComplete, statusBefore, withCounts, withProgress, withRollout } from './status.ts';

export interface Observed {
  /** With the status of the last plan, even if that is yet to be written. */
  deployment: KubeObject;
  sets: Sets;
  /** Matters only if {@link awaitsOldPods}. */
  hasOldPods: boolean;
  countsTerminating: boolean;
  now: Date;
}

export interface Update {
  from: SetSummary;
  to: SetSummary;
}

/** `create` comes first. Each update of a set builds on the one before it; those of different sets are independent. */
export interface Plan {
  create?: KubeObject | undefined;
  updates: Update[];
  status: JsonObject;
  /** Whether the counts in the status are about to change, because a set has yet to act on its size. */
  isTransient: boolean;
  revision: string | undefined;
  deletes: SetSummary[];
  /** When to look again, even if nothing is written. */
  due: number;
}

/** A Recreate rollout starts no pod while an old one may still run. */
export function awaitsOldPods(deployment: KubeObject, { current }: Sets): boolean {
  const { isRolling, desired } = limitsOf(deployment);
  return !isRolling && current?.replicas !== desired;
}

/** The sets as they are after the updates so far. */
class Draft {
  readonly updates: Update[] = [];
  readonly #limits: Limits;
  readonly #before: Sets;
  readonly #byName: Map<string, SetSummary>;
  created: SetSummary | undefined;

  constructor(sets: Sets, limits: Limits) {
    this.#before = sets;
    this.#byName = new Map(allOf(sets).map((set) => [set.name, set]));
    this.#limits = limits;
  }

  get sets(): Sets {
    const { current, old } = this.#before;
    const latest = ({ name }: SetSummary): SetSummary => this.#byName.get(name)!;
    return { current: current ? latest(current) : this.created, old: old.map(latest) };
  }

  update(name: string, change: (set: SetSummary) => Partial<SetSummary>): void {
    const from = this.#byName.get(name)!;
    const to = { ...from, ...change(from) };
    const written = ({ annotations, replicas, minReadySeconds }: SetSummary): JsonObject => ({
      annotations,
      replicas,
      minReadySeconds,
    });
    if (deepEqual(written(from), written(to))) return;
    this.updates.push({ from, to });
    this.#byName.set(name, to);
  }

  /** Returns whether that changed anything. */
  resize(resizes: readonly Resize[]): boolean {
    const before = this.updates.length;
    for (const { set, replicas } of resizes)
      this.update(set.name, ({ annotations }) => ({
        replicas,
        annotations: { ...annotations, ...sizeAnnotations(this.#limits) },
      }));
    return this.updates.length > before;
  }
}

/** Takes one step towards the template. Returns a ReplicaSet to create. */
function rollOut({ deployment, hasOldPods }: Observed, limits: Limits, draft: Draft): KubeObject | undefined {
  const { current, old } = draft.sets;
  if (!limits.isRolling) {
    const mayHavePods = (set: SetSummary): boolean => !set.isObserved || int(set.status.replicas) > 0;
    if (draft.resize(toZero(old)) || hasOldPods || old.some(mayHavePods)) return undefined;
  }
  const replicas = scaleUp(limits, current?.replicas ?? 0, old);
  if (current === undefined) {
    const annotations = currentAnnotations(deployment, sizeAnnotations(limits), old);
    const create = newReplicaSet(deployment, replicas, annotations);
    draft.created = summarize(deployment, create);
    draft.resize(scaleDown(limits, draft.created, old));
    return create;
  }
  draft.resize(replicas === current.replicas ? scaleDown(limits, current, old) : [{ set: current, replicas }]);
  return undefined;
}

/** During a rolling update, new pods would exceed `maxSurge` if they came before the deletions of the last step. */
const isStepPending = ({ isRolling }: Limits, sets: Sets): boolean =>
  isRolling && sets.current !== undefined && sets.old.some(hasUndeletedPods);

export function plan(observed: Observed): Plan {
  const { deployment, sets, now } = observed;
  const limits = limitsOf(deployment);
  const draft = new Draft(sets, limits);
  if (sets.current !== undefined)
    draft.update(sets.current.name, ({ annotations }) => ({
      annotations: currentAnnotations(deployment, annotations, sets.old),
      minReadySeconds: int(at(deployment, 'spec', 'minReadySeconds')),
    }));
  const before = statusBefore(deployment, sets.current, now);
  const finish = (more: Partial<Plan> = {}): Plan => ({
    updates: draft.updates,
    status: withCounts(deployment, before, draft.sets, observed),
    isTransient: draft.updates.length > 0 || allOf(sets).some(({ isObserved }) => !isObserved),
    revision: draft.sets.current?.annotations[REVISION],
    deletes: [],
    due: Infinity,
    ...more,
  });
  const resized = (): boolean => draft.resize(followSize(limits, draft.sets, int(before.replicas)));
  if (isDeleting(deployment)) return finish();
  if (at(deployment, 'spec', 'paused') === true) {
    resized();
    return finish({ deletes: expiredSets(deployment, draft.sets.old) });
  }
  if (isStepPending(limits, sets) || (wasScaled(limits, sets) && resized())) return finish();
  const create = rollOut(observed, limits, draft);
  const message = `Created new replica set "${create?.metadata.name}"`;
  const started = create
    ? withProgress(deployment, before, { status: 'True', reason: 'NewReplicaSetCreated', message }, now)
    : before;
  const status = withRollout(deployment, withCounts(deployment, started, draft.sets, observed), draft.sets, now);
  const deletes = isComplete(deployment, status) ? expiredSets(deployment, draft.sets.old) : [];
  return finish({ create, status, deletes, due: deadlineOf(deployment, status) });
}
