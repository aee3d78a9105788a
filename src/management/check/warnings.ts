/** The claims and autoscalers that do not work. They stop no pod by themselves, so the report only warns of them. */
import { inNamespace, nameOf } from '../../apiserver/resources/change.ts';
import { isDeleting, phaseOf } from '../../apiserver/resources/controlled.ts';
import { NO_METRICS, problemLines, WARNINGS } from '../../apiserver/resources/pod-warnings.ts';
import { conditionWith, describeProblem } from '../../apiserver/resources/readiness.ts';
import { at, mapOf, text } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { type Get, listAll } from './read.ts';

/** Lines of the form `REASON: MESSAGE`, by `NAMESPACE/KIND/NAME`. */
export type Warnings = Map<string, Set<string>>;

const UNUSED =
  'Pending: no pod uses the claim, and it has no volume. Most classes bind a claim only for a pod, so "helm --wait" would time out';
/** An autoscaler that is inactive for these reasons does what was asked of it. */
const INTENDED = [NO_METRICS, 'ScalingDisabled'];

async function warningsOf(
  get: Get,
  kind: string,
  path: string,
  linesOf: (object: KubeObject) => string[],
): Promise<Warnings> {
  const found: Warnings = new Map();
  for await (const object of listAll(get, path))
    if (!isDeleting(object)) found.set(inNamespace(object, `${kind}/${nameOf(object)}`), new Set(linesOf(object)));
  return found;
}

/** `used` has `NAMESPACE/NAME` of the claims of pods, and `events` the Warning events by uid. */
export function claimWarnings(
  get: Get,
  used: ReadonlySet<string>,
  events: ReadonlyMap<string, string[]>,
): Promise<Warnings> {
  return warningsOf(get, 'PersistentVolumeClaim', '/api/v1/persistentvolumeclaims', (claim) => {
    const refusals = problemLines(claim, WARNINGS);
    const { status, targetVolumeAttributesClassName: target } = mapOf(at(claim, 'status', 'modifyVolumeStatus'));
    if (phaseOf(claim) === 'Lost') return ['Lost: the claim has lost its volume'];
    if (phaseOf(claim) === 'Bound')
      return status === 'Pending' || status === 'Infeasible'
        ? [...refusals, `${status}: the volume cannot get the VolumeAttributesClass ${target}. Does that exist?`]
        : refusals;
    if (refusals.length > 0) return refusals;
    const volume = text(at(claim, 'spec', 'volumeName'));
    if (volume !== '')
      return events.get(claim.metadata.uid!) ?? [`Pending: it waits for the volume ${volume}. Does that exist?`];
    return events.get(claim.metadata.uid!) ?? (used.has(inNamespace(claim)) ? [] : [UNUSED]);
  });
}

export function autoscalerWarnings(get: Get): Promise<Warnings> {
  return warningsOf(get, 'HorizontalPodAutoscaler', '/apis/autoscaling/v2/horizontalpodautoscalers', (autoscaler) => {
    // Without its target, the other condition is out of date.
    const fault =
      conditionWith(autoscaler, 'AbleToScale', 'False') ?? conditionWith(autoscaler, 'ScalingActive', 'False');
    return fault === undefined || INTENDED.some((reason) => reason === fault.reason) ? [] : [describeProblem(fault)];
  });
}
