/** The provisioner of `--simulated-nodes`: a default StorageClass, and volumes without storage behind them. */

import {
  DEFAULT_STORAGE_CLASS,
  defaultStorageClassOf,
  storageClassOf,
} from '../../../apiserver/admission/default-classes.ts';
import { builtinRow } from '../../../apiserver/admission/lookup.ts';
import { isServed } from '../../../apiserver/config/served-apis.ts';
import { nameOf } from '../../../apiserver/resources/change.ts';
import { lineOf, type Problem, problemLines, WARNINGS } from '../../../apiserver/resources/pod-warnings.ts';
import {
  AWAITING_CLAIM,
  annotation,
  awaitsModification,
  awaitsProvisioner,
  isRefused,
  isSpentSimulatedVolume,
  provisionWork,
  SIMULATED_DRIVER,
  SIMULATED_PROVISIONER,
  volumeNameOf,
} from '../../../apiserver/resources/workload-triggers/volumes.ts';
import { at, mapOf, objects, text, texts } from '../../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import { isSimulated, SIMULATED_LABEL } from '../../../machinery/meta/simulation.ts';
import { PROVISIONED_BY, SELECTED_NODE, STORAGE_PROVISIONER } from '../../../machinery/meta/volumes.ts';
import { type ControllerClient, core } from '../../runtime/client.ts';
import { pathOf } from '../../runtime/connection.ts';
import { type EventText, inform, warn } from '../../runtime/events.ts';
import type { Outcome } from '../../runtime/outcome.ts';
import { filterSliced } from '../../runtime/step-meter.ts';
import { readView } from '../../runtime/views.ts';
import { tryWrite } from '../../runtime/write.ts';
import { conditionsOf, withCondition } from '../nodes/objects.ts';
import { copiedNodeCount } from '../nodes/simulated-nodes.ts';
import { matchesNodeSelector } from '../placement.ts';
import { modifySimulatedVolume } from './attributes.ts';
import { claimReference, reserved } from './binding.ts';
import { allVolumes } from './candidates.ts';
import { canHave, compareVolumes, delaysBinding, requestOf } from './matching.ts';
import { refusalOf } from './refusals.ts';
import { claims, csiDrivers, deleteVolume, readClasses, save, storageClasses, volumes } from './store.ts';

const csiNodes = builtinRow('storage.k8s.io/v1', 'csinodes');
const CLASS_NAME = 'standard';
const LABELS = { [SIMULATED_LABEL]: 'true' };

const event = (reason: string, message: string): EventText => ({ component: SIMULATED_PROVISIONER, reason, message });

/** Creates the class unless the cluster has a default or is a copy, and deletes it when nothing provisions for it any more. */
export async function syncDefaultClass(cluster: ControllerClient): Promise<void> {
  const { config } = cluster.connection;
  if (!isServed(config, storageClasses.groupVersion, storageClasses.resource)) return;
  const current = await cluster.get(storageClasses, '', CLASS_NAME);
  if (config.simulatedNodes === 0) {
    if (current?.provisioner === SIMULATED_PROVISIONER) await cluster.delete(storageClasses, current);
  } else if (
    current === undefined &&
    defaultStorageClassOf(await readClasses(cluster)) === undefined &&
    (await copiedNodeCount(cluster)) === 0
  )
    await cluster.api.create(pathOf(storageClasses, ''), {
      apiVersion: storageClasses.groupVersion,
      kind: storageClasses.kind,
      metadata: { name: CLASS_NAME, labels: LABELS, annotations: { [DEFAULT_STORAGE_CLASS]: 'true' } },
      provisioner: SIMULATED_PROVISIONER,
      volumeBindingMode: 'WaitForFirstConsumer',
      allowVolumeExpansion: true,
    });
  // Earlier releases created it without that field.
  else if (current?.provisioner === SIMULATED_PROVISIONER && current.allowVolumeExpansion === undefined)
    await cluster.patch(storageClasses, current, { allowVolumeExpansion: true });
}

/** As its driver would, it ties a volume to the zone of the node that was chosen for it. */
async function topologyOf(
  cluster: ControllerClient,
  claim: KubeObject,
  storageClass: KubeObject,
): Promise<JsonObject[]> {
  const name = annotation(claim, SELECTED_NODE) ?? '';
  const drivers = objects(at(await cluster.get(csiNodes, '', name), 'spec', 'drivers'));
  const allowed = objects(storageClass.allowedTopologies).flatMap((term) => objects(term.matchLabelExpressions));
  const driver = drivers.find((one) => one.name === annotation(claim, STORAGE_PROVISIONER));
  const keys = new Set([...texts(driver?.topologyKeys), ...allowed.map(({ key }) => text(key))]);
  const labels = (keys.size > 0 && (await cluster.get(core('nodes'), '', name))?.metadata.labels) || {};
  return [...keys]
    .filter((key) => Object.hasOwn(labels, key))
    .map((key) => ({ key, operator: 'In', values: [labels[key]!] }));
}

/** Its name follows from the claim's uid, so a claim never gets two. */
function volumeFor(claim: KubeObject, storageClass: KubeObject, matchExpressions: JsonObject[]): KubeObject {
  const name = `pvc-${claim.metadata.uid}`;
  const { accessModes, volumeMode, volumeAttributesClassName } = mapOf(claim.spec);
  return {
    apiVersion: 'v1',
    kind: volumes.kind,
    metadata: { name, labels: LABELS, annotations: { [PROVISIONED_BY]: SIMULATED_PROVISIONER } },
    spec: {
      accessModes,
      volumeMode,
      volumeAttributesClassName: volumeAttributesClassName || undefined,
      capacity: { storage: requestOf(claim) },
      claimRef: claimReference(claim),
      csi: { driver: SIMULATED_DRIVER, volumeHandle: name },
      storageClassName: nameOf(storageClass),
      persistentVolumeReclaimPolicy: storageClass.reclaimPolicy,
      mountOptions: storageClass.mountOptions,
      ...(matchExpressions.length > 0 && { nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions }] } } }),
    },
  };
}

/** Why a claim must wait for its own provisioner: it would never get a real volume after a simulated one. */
async function signOfRealStorage(
  cluster: ControllerClient,
  claim: KubeObject,
  storageClass: KubeObject,
): Promise<string | undefined> {
  if (storageClass.provisioner === SIMULATED_PROVISIONER || isSimulated(storageClass)) return undefined;
  const driver = await cluster.get(csiDrivers, '', annotation(claim, STORAGE_PROVISIONER)!);
  if (driver !== undefined && !isSimulated(driver)) return `the CSIDriver ${nameOf(driver)} is installed`;
  const summarize = (node: KubeObject): true | undefined => !isSimulated(node) || undefined;
  const real = await readView(cluster, { name: 'real nodes', resource: core('nodes'), filter: {}, summarize });
  return real.size > 0 ? 'the cluster has real nodes' : undefined;
}

export const wakeUnprovisioned = (cluster: ControllerClient): Promise<void> =>
  cluster.enqueueFor(claims, {}, (claim) => (awaitsProvisioner(claim) ? [provisionWork(claim)] : []));

export const wakeAwaitingClaims = (cluster: ControllerClient): Promise<void> =>
  cluster.enqueueFor(claims, { term: AWAITING_CLAIM }, (claim) => [provisionWork(claim)]);

/** Keeps a refusal in the claim's conditions, because events expire. */
async function showRefusal(cluster: ControllerClient, claim: KubeObject, refusal: Problem | undefined): Promise<void> {
  if (problemLines(claim, WARNINGS)[0] === (refusal && lineOf(refusal))) return;
  const others = conditionsOf(claim).filter(({ type }) => type !== WARNINGS);
  const own = refusal && { type: WARNINGS, status: 'True', reason: refusal.reason, message: lineOf(refusal) };
  if (refusal !== undefined) await warn(cluster, claim, { ...event(refusal.reason, refusal.message), once: true });
  const conditions = own ? withCondition(others, own, cluster.now) : others;
  await tryWrite(cluster, claim, SIMULATED_PROVISIONER, () =>
    cluster.updateStatus(claims, claim, { ...mapOf(claim.status), conditions }),
  );
}

/** Once the scheduler has chosen a node for a claim, neither it nor the binder looks for a volume that its selector matches. */
async function reserveSelected(cluster: ControllerClient, claim: KubeObject): Promise<void> {
  if (at(claim, 'spec', 'selector') === undefined) return;
  const node = await cluster.get(core('nodes'), '', annotation(claim, SELECTED_NODE) ?? '');
  if (node === undefined) return;
  const suitable = await cluster.meter.run(
    filterSliced(await allVolumes(cluster), (one) => canHave(claim, one, false)),
  );
  for (const found of suitable.sort(compareVolumes)) {
    const volume = await cluster.get(volumes, '', nameOf(found));
    if (volume === undefined || !canHave(claim, volume, false)) continue;
    if (!matchesNodeSelector(at(volume, 'spec', 'nodeAffinity', 'required'), node)) continue;
    await save(cluster, volume, reserved(volume, claim));
    return;
  }
}

async function provisionVolume(cluster: ControllerClient, claim: KubeObject): Promise<void> {
  const storageClass = await cluster.get(storageClasses, '', storageClassOf(claim) ?? '');
  if (storageClass === undefined || (delaysBinding(storageClass) && !annotation(claim, SELECTED_NODE))) return;
  const volume = volumeFor(claim, storageClass, await topologyOf(cluster, claim, storageClass));
  if ((await cluster.get(volumes, '', nameOf(volume))) !== undefined) return;
  const sign = await signOfRealStorage(cluster, claim, storageClass);
  if (sign !== undefined) {
    const message = `No volume is simulated, because ${sign}. For one that stores nothing, label the StorageClass ${SIMULATED_LABEL}=true`;
    return inform(cluster, claim, { ...event('NotSimulated', message), once: true });
  }
  const refusal = await refusalOf(cluster, claim);
  await showRefusal(cluster, claim, refusal);
  if (refusal !== undefined && cluster.connection.config.strictSimulation) return reserveSelected(cluster, claim);
  const describe = (cause: string): EventText =>
    event('ProvisioningFailed', `failed to provision volume with StorageClass "${nameOf(storageClass)}": ${cause}`);
  await tryWrite(cluster, claim, describe, async () => {
    await cluster.api.create(pathOf(volumes, ''), volume);
    await inform(cluster, claim, event('ProvisioningSucceeded', `Successfully provisioned volume ${nameOf(volume)}`));
  });
}

export async function syncSimulatedClaim(cluster: ControllerClient, item: string): Promise<Outcome> {
  const claim = await cluster.getItem(claims, item);
  if (cluster.connection.config.simulatedNodes === 0 || claim === undefined) return 'done';
  if (awaitsProvisioner(claim)) await provisionVolume(cluster, claim);
  else if (isRefused(claim)) {
    // It stands as long as the claim has a volume that a real provisioner would not have made.
    const isProvisioned = volumeNameOf(claim) === `pvc-${claim.metadata.uid}`;
    await showRefusal(cluster, claim, isProvisioned ? await refusalOf(cluster, claim) : undefined);
  }
  const current = awaitsModification(claim) ? await cluster.getItem(claims, item) : undefined;
  if (current !== undefined) await modifySimulatedVolume(cluster, current);
  return 'done';
}

export async function deleteSpentVolume(cluster: ControllerClient, name: string): Promise<Outcome> {
  const volume = await cluster.get(volumes, '', name);
  if (volume === undefined || !isSpentSimulatedVolume(volume)) return 'done';
  const describe = (cause: string): EventText => event('VolumeFailedDelete', cause);
  await tryWrite(cluster, volume, describe, () => deleteVolume(cluster, volume));
  return 'done';
}
