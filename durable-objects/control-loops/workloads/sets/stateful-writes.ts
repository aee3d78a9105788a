/** Carries out the steps of a StatefulSet, with upstream's events. */
import { mapOf } from '../../../../src/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../../src/api/object.ts';
import { type Cluster, core, pathTo } from '../../cluster.ts';
import { ApiError, isConflict, pathOf, unlessMissing } from '../../connection.ts';
import { type EventText, inform, warn } from '../../events.ts';
import { EVENTS_PER_RUN, pods } from '../pods.ts';
import { firstRejection, slowStart } from '../writes.ts';
import { identityLabels, type Member, newPod, podName, volumesOf } from './stateful-identity.ts';
import type { Step, Write } from './stateful-plan.ts';

export const COMPONENT = 'statefulset-controller';
export const claims = core('persistentvolumeclaims');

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
async function updatePod(cluster: Cluster, set: KubeObject, { pod, ordinal, hasStorage }: Member): Promise<void> {
  const whole = hasStorage ? undefined : await cluster.get(pods, set.metadata.namespace!, pod.metadata.name!);
  const metadata = { uid: pod.metadata.uid, labels: identityLabels(set, ordinal) };
  const spec = whole && { volumes: volumesOf(set, ordinal, mapOf(whole.spec)) };
  await unlessMissing(cluster.api.mergePatch(pathTo(pods, pod), { metadata, spec }));
}

async function perform(
  cluster: Cluster,
  set: KubeObject,
  ordinal: number,
  write: Write,
  templates: Templates,
): Promise<unknown> {
  const { namespace = '' } = set.metadata;
  switch (write.type) {
    case 'createClaim':
      return cluster.api.create(pathOf(claims, namespace), write.claim);
    case 'claimIsDeleting':
      throw new ApiError(409, 'Conflict', `pvc ${write.claim.metadata.name} is being deleted`);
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

/** Stops at the first rejection. Returns it, and the ordinals of the deleted pods. */
export async function applySteps(
  cluster: Cluster,
  set: KubeObject,
  steps: readonly Step[],
  templates: Templates,
): Promise<{ failure: EventText | undefined; deleted: Set<number> }> {
  const deleted = new Set<number>();
  let failure: EventText | undefined;
  const rejected = await slowStart(steps, async ({ ordinal, writes }, i) => {
    for (const write of writes) {
      await perform(cluster, set, ordinal, write, templates).catch((error: unknown) => {
        const lostRace = write.type === 'setClaimOwners' && isConflict(error);
        if (error instanceof ApiError && !lostRace) failure ??= failureOf(set, ordinal, write, error);
        throw error;
      });
      if (write.type === 'deletePod') deleted.add(ordinal);
      const event = i < EVENTS_PER_RUN && successOf(set, ordinal, write);
      if (event) await inform(cluster, set, event);
    }
  });
  const rejection = firstRejection(rejected);
  if (rejection !== undefined && failure === undefined) throw rejection.error;
  return { failure, deleted };
}
