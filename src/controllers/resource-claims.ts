/** Creates the ResourceClaims of pods from templates, and releases claims whose pods are done. */

import { builtinRow } from '../apiserver/admission/lookup.ts';
import { resourceClaimNames } from '../apiserver/authz/node-relations.ts';
import {
  hasFinalizer,
  isAllocated,
  isDeleting,
  isPodDone,
  nodeNameOf,
  owningPod,
  RESOURCE_CLAIM_PROTECTION,
} from '../apiserver/resources/controlled.ts';
import { MAX_CLAIM_CONSUMERS } from '../machinery/api/claim-limits.ts';
import { at, mapOf, objects, text } from '../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../machinery/api/object.ts';
import { controllerWork } from '../protocol/services/controller-work.ts';
import { ApiError, goneError } from './runtime/api-error.ts';
import { type ControllerClient, core, pathTo } from './runtime/client.ts';
import { pathOf, unlessMissing } from './runtime/connection.ts';
import { warn } from './runtime/events.ts';
import type { Outcome } from './runtime/outcome.ts';
import { writeAll } from './runtime/write.ts';

const pods = core('pods');
const claims = builtinRow('resource.k8s.io/v1', 'resourceclaims');
const templates = builtinRow('resource.k8s.io/v1', 'resourceclaimtemplates');
const POD_CLAIM_NAME = 'resource.kubernetes.io/pod-claim-name';
/** Leaves room for the random suffix in a name of 63 characters. */
const MAX_NAME_PREFIX = 57;

const consumersOf = (claim: KubeObject): JsonObject[] => objects(at(claim, 'status', 'reservedFor'));
const podClaimsOf = (pod: KubeObject): JsonObject[] => objects(at(pod, 'spec', 'resourceClaims'));

/** Items are `pod/NAMESPACE/NAME`, `claim/NAMESPACE/NAME` or `namespace/NAMESPACE`. */
export async function syncResourceClaims(cluster: ControllerClient, item: string): Promise<Outcome> {
  const [kind, namespace = '', name = ''] = item.split('/');
  if (kind === 'namespace') {
    await enqueuePods(cluster, namespace);
    return 'done';
  }
  const object = await cluster.get(kind === 'pod' ? pods : claims, namespace, name);
  if (object === undefined) return 'done';
  if (kind === 'pod') return syncPod(cluster, object);
  await releaseClaim(cluster, object);
  return 'done';
}

/** As items of their own, so that two runs never create a claim for the same pod. */
async function enqueuePods(cluster: ControllerClient, namespace: string): Promise<void> {
  await cluster.enqueueFor(pods, { namespace }, (pod) =>
    podClaimsOf(pod).length > 0 && !isPodDone(pod)
      ? [controllerWork('resource-claim', `pod/${namespace}/${pod.metadata.name}`)]
      : [],
  );
}

async function syncPod(cluster: ControllerClient, pod: KubeObject): Promise<Outcome> {
  if (isDeleting(pod) || isPodDone(pod)) return 'done';
  const before = objects(at(pod, 'status', 'resourceClaimStatuses'));
  const generated = await generatedClaims(cluster, pod);
  const statuses = new Map(before.map((status) => [status.name, status]));
  await writeAll(cluster, podClaimsOf(pod), async ({ name, resourceClaimTemplateName: template }) => {
    const known = statuses.get(name);
    // A status without a claim says that none is needed.
    if (template === undefined || (known !== undefined && known.resourceClaimName === undefined)) return;
    try {
      const resourceClaimName =
        generated.get(text(name)) ?? (await createClaim(cluster, pod, text(name), text(template)));
      if (known?.resourceClaimName !== resourceClaimName) statuses.set(name, { name, resourceClaimName });
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      const message = `PodResourceClaim ${text(name)}: ${error.message}`;
      await warn(cluster, pod, {
        component: 'resource_claim',
        reason: 'FailedResourceClaimCreation',
        message,
      });
      // The creation of a template wakes this controller.
      if (error.kind !== 'gone') cluster.fail();
    }
  });
  const status = {
    resourceClaimStatuses: podClaimsOf(pod)
      .map(({ name }) => statuses.get(name))
      .filter((one) => one !== undefined)
      .sort((a, b) => (text(a.name) < text(b.name) ? -1 : 1)),
  };
  if (!new Set(status.resourceClaimStatuses).isSubsetOf(new Set(before))) {
    const { name, uid } = pod.metadata;
    const path = `${pathTo(pods, pod, 'status')}?fieldManager=ResourceClaimController&force=true`;
    await unlessMissing(cluster.api.apply(path, { apiVersion: 'v1', kind: 'Pod', metadata: { name, uid }, status }));
  }
  if (nodeNameOf(pod) !== '') await reserveClaims(cluster, { ...pod, status });
  return 'done';
}

function namePrefix(pod: string, claim: string): string {
  const whole = `${pod}-${claim}-`;
  const share = (part: string): string => part.slice(0, Math.floor((part.length * MAX_NAME_PREFIX) / whole.length));
  return whole.length <= MAX_NAME_PREFIX ? whole : `${share(pod)}-${share(claim)}`;
}

/** By the pod's name for each. Found by their owner, since a run can end between creating one and recording its name. */
async function generatedClaims(cluster: ControllerClient, pod: KubeObject): Promise<Map<string | undefined, string>> {
  const { namespace = '', uid } = pod.metadata;
  const found = new Map<string | undefined, string>();
  await cluster.each(claims, { namespace, term: `owner:${uid}` }, ({ metadata }) => {
    const [podClaim, name] = structuredClone([metadata.annotations?.[POD_CLAIM_NAME], metadata.name]);
    if (!found.has(podClaim)) found.set(podClaim, name!);
  });
  return found;
}

async function createClaim(
  cluster: ControllerClient,
  pod: KubeObject,
  podClaim: string,
  templateName: string,
): Promise<string> {
  const { namespace = '', name = '', uid } = pod.metadata;
  const template = await cluster.get(templates, namespace, templateName);
  if (template === undefined) {
    const missing = `resourceclaimtemplate.resource.k8s.io "${templateName}" not found`;
    throw goneError(`resource claim template "${templateName}": ${missing}`);
  }
  const { labels, annotations } = mapOf(at(template, 'spec', 'metadata'));
  const created = await cluster.api.create(pathOf(claims, namespace), {
    apiVersion: claims.groupVersion,
    kind: claims.kind,
    metadata: {
      generateName: namePrefix(name, podClaim),
      labels,
      annotations: { ...mapOf(annotations), [POD_CLAIM_NAME]: podClaim },
      ownerReferences: [{ apiVersion: 'v1', kind: 'Pod', name, uid, controller: true }],
    },
    spec: at(template, 'spec', 'spec'),
  });
  return created.metadata.name!;
}

/** For a pod that got its node without the scheduler. */
async function reserveClaims(cluster: ControllerClient, pod: KubeObject): Promise<void> {
  const { namespace = '', name, uid } = pod.metadata;
  await writeAll(cluster, [...new Set(resourceClaimNames(pod))], async (claimName) => {
    const claim = await cluster.get(claims, namespace, claimName);
    if (claim === undefined || isDeleting(claim) || !isAllocated(claim)) return;
    const consumers = consumersOf(claim);
    if (consumers.length >= MAX_CLAIM_CONSUMERS || consumers.some((consumer) => consumer.uid === uid)) return;
    await cluster.patch(
      claims,
      claim,
      { status: { reservedFor: [...consumers, { resource: 'pods', name, uid }] } },
      'status',
    );
  });
}

async function releaseClaim(cluster: ControllerClient, claim: KubeObject): Promise<void> {
  const { namespace = '', name = '' } = claim.metadata;
  const isActive = async (reference: JsonObject): Promise<boolean> => {
    const pod = await cluster.get(pods, namespace, text(reference.name));
    return pod !== undefined && pod.metadata.uid === reference.uid && !isPodDone(pod);
  };
  const remaining: JsonObject[] = [];
  for (const consumer of consumersOf(claim))
    if (text(consumer.apiGroup) !== '' || consumer.resource !== 'pods' || (await isActive(consumer)))
      remaining.push(consumer);
  const released = remaining.length < consumersOf(claim).length;
  // The finalizer marks an allocation that the scheduler made.
  const deallocates =
    remaining.length === 0 && hasFinalizer(claim, RESOURCE_CLAIM_PROTECTION) && (released || isDeleting(claim));
  if (released || deallocates) {
    const status = { reservedFor: remaining, ...(deallocates && { allocation: null, devices: null }) };
    await cluster.patch(claims, claim, { status }, 'status');
  }
  const latest = deallocates ? await cluster.get(claims, namespace, name) : undefined;
  if (latest !== undefined && !isAllocated(latest))
    await cluster.setFinalizer(claims, latest, RESOURCE_CLAIM_PROTECTION, false);
  const owner = owningPod(claim);
  if (remaining.length > 0 || owner === undefined || isDeleting(claim)) return;
  // If the pod is gone, the garbage collector deletes the claim.
  const pod = await cluster.get(pods, namespace, owner.name);
  if (pod !== undefined && (pod.metadata.uid !== owner.uid || isPodDone(pod))) await cluster.delete(claims, claim);
}
