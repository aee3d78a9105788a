/** Carries out the steps of a StatefulSet, with upstream's events. */
import { mapOf } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { together } from '../../../util/together.ts';
import { ApiError } from '../../runtime/api-error.ts';
import { type ControllerClient, pathTo } from '../../runtime/client.ts';
import { pathOf, unlessMissing } from '../../runtime/connection.ts';
import { backOff, type EventText, inform, warn } from '../../runtime/events.ts';
import { attemptAll } from '../../runtime/write.ts';
import { burstOf, EVENTS_PER_RUN, pods } from '../pods.ts';
import { confirmSpec, specGuard } from '../writes.ts';
import {
  claims,
  claimTemplates,
  identityLabels,
  type Member,
  newPod,
  ordinalRange,
  podName,
  volumesOf,
  withSelectorLabels,
} from './stateful-identity.ts';
import type { Step, Write } from './stateful-plan.ts';

export const COMPONENT = 'statefulset-controller';

/** The template of a revision, by its name. */
type Templates = (revision: string) => JsonObject;

const VERBS: Readonly<Record<Write['type'], string>> = {
  createClaim: 'Create',
  claimIsDeleting: 'Create',
  createPod: 'Create',
  claimIsContested: 'Update',
  setClaimOwners: 'Update',
  updatePod: 'Update',
  deletePod: 'Delete',
};

function successOf(set: KubeObject, ordinal: number, write: Write): EventText | undefined {
  const verb = VERBS[write.type];
  const pod = `Pod ${podName(set, ordinal)} in StatefulSet ${set.metadata.name}`;
  const event = { component: COMPONENT, reason: `Successful${verb}` };
  if (!('claim' in write)) return { ...event, message: `${verb} ${pod} successful` };
  if (write.type !== 'createClaim') return undefined;
  return { ...event, message: `${verb} Claim ${write.claim.metadata.name} ${pod} success` };
}

function failureOf(set: KubeObject, ordinal: number, write: Write, { message }: ApiError): EventText {
  const verb = VERBS[write.type];
  const claim = write.type === 'createClaim' ? `Claim ${write.claim.metadata.name} for ` : '';
  return {
    component: COMPONENT,
    reason: `Failed${verb}`,
    message: `${verb} ${claim}Pod ${podName(set, ordinal)} in StatefulSet ${set.metadata.name} failed error: ${message}`,
  };
}

/** The API rejects a change of volumes. As upstream, that holds the set until the user deletes the pod. */
async function updatePod(
  cluster: ControllerClient,
  set: KubeObject,
  { pod, ordinal, hasStorage }: Member,
): Promise<void> {
  const whole = hasStorage ? undefined : await cluster.get(pods, set.metadata.namespace!, pod.metadata.name!);
  const metadata = { uid: pod.metadata.uid, labels: identityLabels(set, ordinal) };
  const spec = whole && { volumes: volumesOf(set, ordinal, mapOf(whole.spec)) };
  await unlessMissing(cluster.api.mergePatch(pathTo(pods, pod), { metadata, spec }));
}

async function perform(
  cluster: ControllerClient,
  set: KubeObject,
  ordinal: number,
  write: Write,
  templates: Templates,
): Promise<unknown> {
  const { namespace = '' } = set.metadata;
  switch (write.type) {
    case 'createClaim':
      return cluster.api.create(pathOf(claims, namespace), withSelectorLabels(set, write.claim));
    case 'claimIsDeleting':
      throw new ApiError(409, `pvc ${write.claim.metadata.name} is being deleted`, 'rejected');
    case 'claimIsContested': {
      const message = `PersistentVolumeClaim ${write.claim.metadata.name} has another controller, so the retention policy is ignored for it`;
      return warn(cluster, set, { component: COMPONENT, reason: 'ConflictingController', message });
    }
    case 'setClaimOwners': {
      // The controller's role allows no patch.
      const { name = '', resourceVersion } = write.claim.metadata;
      const claim = await cluster.get(claims, namespace, name);
      const metadata = { ...claim?.metadata, resourceVersion, ownerReferences: write.owners };
      return claim && unlessMissing(cluster.api.update(pathTo(claims, claim), { ...claim, metadata }));
    }
    case 'createPod':
      return cluster.api.create(
        pathOf(pods, namespace),
        newPod(set, ordinal, templates(write.revision), write.revision),
      );
    case 'updatePod':
      return updatePod(cluster, set, write.member);
    case 'deletePod':
      return cluster.delete(pods, write.member.pod);
  }
}

/** Whether garbage collection may delete a claim because of this write. */
const risksClaim = (set: KubeObject, write: Write): boolean =>
  write.type === 'deletePod'
    ? claimTemplates(set).size > 0
    : write.type === 'setClaimOwners' && write.owners.length > 0;

/**
 * Upstream's slow start: batches of ordinals that double, counting those whose pod exists. So one rejected pod stops
 * only those that are much higher.
 */
function inBatches(set: KubeObject, creations: readonly Step[]): Step[][] {
  const { start } = ordinalRange(set);
  return [...Map.groupBy(creations, ({ ordinal }) => Math.floor(Math.log2(ordinal - start + 1))).values()];
}

export interface Applied {
  /** The ordinals of the deleted pods. */
  deleted: Set<number>;
  /** If so, the item is retried with backoff. */
  failed: boolean;
}

/** Reports the first rejection of each kind of write. */
export async function applySteps(
  cluster: ControllerClient,
  set: KubeObject,
  steps: readonly Step[],
  templates: Templates,
): Promise<Applied> {
  const applied: Applied = { deleted: new Set(), failed: false };
  const failures = new Map<Write['type'], EventText>();
  const announced = new Set(steps.slice(0, EVENTS_PER_RUN));
  const guard = specGuard(cluster, set);
  const attempt = async (step: Step, write: Write): Promise<boolean> => {
    try {
      await (risksClaim(set, write) ? confirmSpec(cluster, set) : guard());
      await perform(cluster, set, step.ordinal, write, templates);
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      applied.failed = true;
      // A pod that the set does not own may have the name.
      if ((error.kind === 'rejected' || error.kind === 'exists') && !failures.has(write.type))
        failures.set(write.type, failureOf(set, step.ordinal, write, error));
      return false;
    }
    if (write.type === 'deletePod') applied.deleted.add(step.ordinal);
    const event = announced.has(step) && successOf(set, step.ordinal, write);
    if (event) await inform(cluster, set, event);
    return true;
  };
  const attemptEach = async (step: Step, writes: readonly Write[]): Promise<boolean> => {
    let succeeded = true;
    for (const write of writes) succeeded = (await attempt(step, write)) && succeeded;
    return succeeded;
  };
  const writePod = async (step: Step): Promise<boolean> =>
    (await attemptEach(step, step.required)) && (step.pod === undefined || attempt(step, step.pod));
  /** Returns whether all of the pods were written. */
  const run = async (some: readonly Step[]): Promise<boolean> => {
    let succeeded = true;
    const runStep = async (step: Step): Promise<void> => {
      const [written] = await together(writePod(step), attemptEach(step, step.independent));
      succeeded &&= written;
    };
    await attemptAll(cluster, some, runStep, { maxPending: burstOf(set) });
    return succeeded;
  };
  const { creations = [], others = [] } = Object.groupBy(steps, ({ pod }) =>
    pod?.type === 'createPod' ? 'creations' : 'others',
  );
  const create = async (): Promise<void> => {
    for (const batch of inBatches(set, creations)) if (!(await run(batch))) return;
  };
  await together(create(), run(others));
  for (const failure of failures.values()) await backOff(cluster, set, failure);
  if (applied.failed) cluster.fail();
  return applied;
}
