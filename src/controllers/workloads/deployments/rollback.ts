/** Rollback by the deprecated annotation. `kubectl rollout undo` needs none of this: it writes the old template itself. */

import { isDeleting } from '../../../apiserver/resources/controlled.ts';
import { at, mapOf } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import {
  copiedAnnotations,
  highestRevision,
  ownAnnotations,
  ROLLBACK_TO,
  revisionIn,
  revisionOf,
  type SetSummary,
  templateWithoutHash,
} from './revisions.ts';

export interface Rollback {
  /** Undefined if the request is dropped. */
  target?: SetSummary;
  reason: string;
  message: string;
}

/** The rollback that the Deployment asks for. Revision 0 is the one before the current. */
export function requestedRollback(deployment: KubeObject, sets: readonly SetSummary[]): Rollback | undefined {
  const asked = revisionIn(deployment.metadata.annotations, ROLLBACK_TO);
  if (asked === undefined || isDeleting(deployment) || at(deployment, 'spec', 'paused') === true) return undefined;
  const revision = asked || highestRevision(sets.filter((set) => !set.hasTemplate));
  const target = sets.find((set) => revisionOf(set) === revision);
  const { name } = deployment.metadata;
  if (revision === 0n || target === undefined) {
    const message = revision === 0n ? 'Unable to find last revision.' : 'Unable to find the revision to rollback to.';
    return { reason: 'DeploymentRollbackRevisionNotFound', message };
  }
  if (target.hasTemplate) {
    const message = `The rollback revision contains the same template as current deployment "${name}"`;
    return { reason: 'DeploymentRollbackTemplateUnchanged', message };
  }
  return { target, reason: 'DeploymentRollback', message: `Rolled back deployment "${name}" to revision ${revision}` };
}

/** The Deployment without the request, and with the template and annotations of the set. */
export function rolledBack(deployment: KubeObject, set: KubeObject | undefined): KubeObject {
  const { [ROLLBACK_TO]: _, ...annotations } = {
    ...ownAnnotations(deployment),
    ...copiedAnnotations(set ?? deployment),
  };
  const spec = { ...mapOf(deployment.spec), ...(set && { template: templateWithoutHash(set) }) };
  return { ...deployment, metadata: { ...deployment.metadata, annotations }, spec };
}
