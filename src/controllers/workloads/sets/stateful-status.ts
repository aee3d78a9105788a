import { isDeleting } from '../../../apiserver/resources/controlled.ts';
import { isEnabled } from '../../../machinery/api/features.ts';
import { at, int } from '../../../machinery/api/fields.ts';
import type { JsonObject } from '../../../machinery/api/object.ts';
import { isRolling, type Observed } from './stateful-plan.ts';

/**
 * `deleted`: the ordinals of pods deleted since they were observed. Without a partition, `currentReplicas` decides the
 * revision of their replacements. Go leaves out most counts of 0.
 */
export function statefulSetStatus(observed: Observed, deleted: ReadonlySet<number>): JsonObject {
  const { set, members, current, update } = observed;
  const ready = members.filter((member) => member.isRunningAndReady);
  const countAt = (revision: string): number =>
    members.filter((one) => one.revision === revision && !isDeleting(one.pod) && !deleted.has(one.ordinal)).length;
  const wanted = int(at(set, 'spec', 'replicas'));
  const completes = isRolling(set) || isEnabled(observed.features, 'StatefulSetOnDeleteCompletes');
  const isComplete = completes && [members.length, ready.length, countAt(update)].every((n) => n === wanted);
  const currentRevision = isComplete ? update : current;
  return {
    observedGeneration: set.metadata.generation,
    replicas: members.length,
    readyReplicas: ready.length || undefined,
    availableReplicas: ready.filter(({ availableAt }) => availableAt <= observed.now).length,
    currentReplicas: countAt(currentRevision) || undefined,
    updatedReplicas: countAt(update) || undefined,
    currentRevision,
    updateRevision: update,
  };
}
