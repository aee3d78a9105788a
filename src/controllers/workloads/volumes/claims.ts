/** Binds a claim, or says why it waits. It is looked at again only after a write to it, a volume or a class. */

import { defaultStorageClassOf, storageClassOf } from '../../../apiserver/admission/default-classes.ts';
import { inNamespace, nameOf } from '../../../apiserver/resources/change.ts';
import { claimUidOf, phaseOf } from '../../../apiserver/resources/controlled.ts';
import {
  annotation,
  binderWork,
  claimKeyOf,
  volumeNameOf,
} from '../../../apiserver/resources/workload-triggers/volumes.ts';
import { text } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { SELECTED_NODE } from '../../../machinery/meta/volumes.ts';
import { usersOf } from '../../claim-users.ts';
import { conflictError } from '../../runtime/api-error.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { type EventText, inform, warn } from '../../runtime/events.ts';
import type { Outcome } from '../../runtime/outcome.ts';
import { filterSliced } from '../../runtime/step-meter.ts';
import { tryWrite } from '../../runtime/write.ts';
import {
  amended,
  boundStatus,
  boundTo,
  externalProvisioner,
  forProvisioner,
  reserved,
  unboundStatus,
  wasBound,
} from './binding.ts';
import { allVolumes } from './candidates.ts';
import { canHave, compareVolumes, delaysBinding, isReservedFor, mismatchOf } from './matching.ts';
import { claims, component, readClasses, save, setPhase, storageClasses, volumes } from './store.ts';

const event = (reason: string, message: string): EventText => ({ component, reason, message, once: true });

/** The volume is written first, with its resourceVersion, so only one claim gets it. */
async function bind(cluster: ControllerClient, claim: KubeObject, volume: KubeObject): Promise<void> {
  await setPhase(cluster, await save(cluster, volume, reserved(volume, claim)), 'Bound');
  const bound = await save(cluster, claim, boundTo(claim, volume));
  await cluster.updateStatus(claims, bound, boundStatus(bound, volume));
}

async function keepBound(cluster: ControllerClient, claim: KubeObject): Promise<void> {
  const volume = await cluster.get(volumes, '', volumeNameOf(claim));
  if (volume !== undefined && (claimKeyOf(volume) === undefined || claimUidOf(volume) === claim.metadata.uid))
    return bind(cluster, claim, volume);
  if (phaseOf(claim) === 'Lost') return;
  await cluster.updateStatus(claims, claim, unboundStatus(claim, 'Lost'));
  const lost = volumeNameOf(claim) === '' ? 'reference to' : 'its';
  const cause = volume
    ? event('ClaimMisbound', 'Two claims are bound to the same volume, this one is bound incorrectly')
    : event('ClaimLost', `Bound claim has lost ${lost} PersistentVolume. Data on the volume is lost!`);
  await warn(cluster, claim, cause);
}

async function bindNamed(cluster: ControllerClient, claim: KubeObject): Promise<void> {
  const name = volumeNameOf(claim);
  const volume = await cluster.get(volumes, '', name);
  if (volume !== undefined) {
    const isFree = claimKeyOf(volume) === undefined;
    const mismatch = mismatchOf(volume, claim);
    if (isFree ? mismatch === undefined : isReservedFor(volume, claim)) return bind(cluster, claim, volume);
    const cause = isFree
      ? event('VolumeMismatch', `Cannot bind to requested volume "${name}": ${mismatch}`)
      : event('FailedBinding', `volume "${name}" already bound to a different claim.`);
    await warn(cluster, claim, cause);
  }
  await cluster.updateStatus(claims, claim, unboundStatus(claim, 'Pending'));
}

async function awaitConsumer(cluster: ControllerClient, claim: KubeObject): Promise<void> {
  const users = await usersOf(cluster, claim.metadata.namespace!, nameOf(claim), claim);
  const names = users.filter(({ node, hasStopped }) => node === '' && !hasStopped).map(({ pod }) => nameOf(pod));
  const waiting =
    names.length === 0
      ? event('WaitForFirstConsumer', 'waiting for first consumer to be created before binding')
      : event('WaitForPodScheduled', `waiting for pod${names.length > 1 ? 's' : ''} ${names.join()} to be scheduled`);
  await inform(cluster, claim, waiting);
}

/** Simulated volumes also stand in for in-tree plugins. */
async function requestVolume(
  cluster: ControllerClient,
  claim: KubeObject,
  storageClass: KubeObject | undefined,
): Promise<void> {
  const fail = (message: string): Promise<void> => warn(cluster, claim, event('ProvisioningFailed', message));
  if (storageClass === undefined) return fail(`storageclass.storage.k8s.io "${storageClassOf(claim)}" not found`);
  const name = text(storageClass.provisioner);
  const provisioner =
    externalProvisioner(name) ??
    (cluster.connection.config.simulatedNodes > 0 && name !== 'kubernetes.io/no-provisioner' ? name : undefined);
  if (provisioner === undefined) return fail(`no volume plugin matched name: ${name}`);
  await save(cluster, claim, forProvisioner(claim, provisioner));
  const message =
    `Waiting for a volume to be created either by the external provisioner '${provisioner}' or manually by the ` +
    'system administrator. If volume creation is delayed, please verify that the provisioner is running and ' +
    'correctly registered.';
  await inform(cluster, claim, event('ExternalProvisioning', message));
}

async function bindAny(cluster: ControllerClient, claim: KubeObject): Promise<void> {
  const className = storageClassOf(claim);
  const storageClass = await cluster.get(storageClasses, '', className ?? '');
  const isDelayed = delaysBinding(storageClass);
  const suitable = filterSliced(await allVolumes(cluster), (volume) => canHave(claim, volume, isDelayed));
  let best: KubeObject | undefined;
  for (const volume of await cluster.meter.run(suitable))
    if (best === undefined || compareVolumes(volume, best) < 0) best = volume;
  if (best !== undefined) {
    const volume = await cluster.get(volumes, '', nameOf(best));
    if (volume !== undefined && canHave(claim, volume, isDelayed)) return bind(cluster, claim, volume);
    throw conflictError(`volume ${nameOf(best)} has changed`);
  }
  const storageClassName = className === undefined ? defaultStorageClassOf(await readClasses(cluster)) : undefined;
  if (storageClassName !== undefined)
    return bindAny(cluster, await save(cluster, claim, amended(claim, { storageClassName })));
  if (isDelayed && annotation(claim, SELECTED_NODE) === undefined) await awaitConsumer(cluster, claim);
  else if (className) return requestVolume(cluster, claim, storageClass);
  else {
    const message = 'no persistent volumes available for this claim and no storage class is set';
    await inform(cluster, claim, event('FailedBinding', message));
  }
  await cluster.updateStatus(claims, claim, unboundStatus(claim, 'Pending'));
}

export async function syncClaim(cluster: ControllerClient, item: string): Promise<Outcome> {
  const claim = await cluster.getItem(claims, item);
  if (claim === undefined) return 'done';
  const unbound = volumeNameOf(claim) === '' ? bindAny : bindNamed;
  const describe = (cause: string): EventText => ({ component, reason: 'FailedBinding', message: cause });
  await tryWrite(cluster, claim, describe, () => (wasBound(claim) ? keepBound : unbound)(cluster, claim));
  return 'done';
}

/** Claims without a class may get this one as their default. */
export const wakeClaimsOfClass = (cluster: ControllerClient, name: string): Promise<void> =>
  cluster.enqueueFor(claims, {}, (claim) =>
    volumeNameOf(claim) === '' && (storageClassOf(claim) ?? name) === name
      ? [binderWork('claim', inNamespace(claim))]
      : [],
  );
