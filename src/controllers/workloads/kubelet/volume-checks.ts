/** What a kubelet checks when it mounts a pod's volumes. */
import { builtinRow } from '../../../apiserver/admission/lookup.ts';
import { containersOf } from '../../../apiserver/admission/pods.ts';
import { inNamespace, nameOf } from '../../../apiserver/resources/change.ts';
import { phaseOf } from '../../../apiserver/resources/controlled.ts';
import { volumeNameOf } from '../../../apiserver/resources/workload-triggers/volumes.ts';
import { at, mapOf, objects, text } from '../../../machinery/api/fields.ts';
import type { JsonObject, JsonValue, KubeObject } from '../../../machinery/api/object.ts';
import { podResources } from '../../../machinery/api/pod-resources.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import { quote } from '../../../machinery/status/status.ts';
import { core } from '../../runtime/client.ts';
import { matchesNodeSelector } from '../placement.ts';
import { wasBound } from '../volumes/binding.ts';
import { claims, csiDrivers, volumes } from '../volumes/store.ts';
import { containerNames, resourceFieldError } from './container-checks.ts';
import { type Check, DATA_KINDS, type DataKind, type Describe, dataCheck, type Finding, hasKey } from './findings.ts';

const trustBundles = builtinRow('certificates.k8s.io/v1beta1', 'clustertrustbundles');
const MISSING_KEY = {
  secret: 'references non-existent secret key',
  configMap: 'configmap references non-existent config key',
} as const;

const failedMount: Describe = (message) => ({ reason: 'FailedMount', message, effect: 'hold-pod' });

function itemsCheck(kind: DataKind, source: JsonValue | undefined, describe: Describe): Check {
  const items = objects(at(source, 'items'));
  // Nearly every pod mounts it, and the server publishes it.
  if (kind === 'configMap' && at(source, 'name') === 'kube-root-ca.crt' && items.every(({ key }) => key === 'ca.crt'))
    return undefined;
  return dataCheck(kind, source, describe, ({ data, binaryData }) => {
    const missing = items.find(({ key }) => !hasKey(data, key) && !hasKey(binaryData, key));
    return missing && `${MISSING_KEY[kind]}: ${missing.key}`;
  });
}

const existenceCheck = (resource: Resource, name: string, finding: Finding): Check => ({
  resource,
  name,
  judge: (object) => (object === undefined ? { ...finding, isUncertain: true } : undefined),
});

/** For a volume, or one source of a projected volume. */
function* sourceChecks(
  pod: KubeObject,
  source: JsonObject,
  names: ReadonlySet<string>,
  describe: Describe,
): Generator<Check> {
  for (const kind of DATA_KINDS) yield itemsCheck(kind, source[kind], describe);
  for (const item of objects(at(source, 'downwardAPI', 'items'))) {
    const error = resourceFieldError(item, names);
    if (error !== undefined) yield describe(error);
  }
  const account = text(at(pod, 'spec', 'serviceAccountName'));
  // A deleted `default` comes back.
  if (source.serviceAccountToken !== undefined && account !== 'default')
    yield existenceCheck(
      core('serviceaccounts'),
      account,
      describe(`failed to fetch token: serviceaccounts ${quote(account)} not found`),
    );
  const bundle = text(at(source, 'clusterTrustBundle', 'name'));
  if (bundle !== '' && at(source, 'clusterTrustBundle', 'optional') !== true)
    yield existenceCheck(
      trustBundles,
      bundle,
      describe(`while getting ClusterTrustBundle: clustertrustbundle.certificates.k8s.io ${quote(bundle)} not found`),
    );
}

function* driverChecks({ driver, nodePublishSecretRef }: JsonObject, describe: Describe): Generator<Check> {
  const cause = `driver name ${driver} not found in the list of registered CSI drivers`;
  yield existenceCheck(
    csiDrivers,
    text(driver),
    describe(`kubernetes.io/csi: mounter.SetUpAt failed to get CSI client: ${cause}`),
  );
  yield dataCheck('secret', nodePublishSecretRef, describe);
}

function mediumError(medium: string, pageSizes: () => ReadonlySet<string>): string | undefined {
  if (medium === '' || medium === 'Memory') return undefined;
  if (!/^HugePages(?:-|$)/.test(medium)) return `unknown storage medium ${quote(medium)}`;
  const sizes = pageSizes();
  if (medium === 'HugePages' && sizes.size > 1)
    return `medium: ${medium} can't be used if container requests multiple huge page sizes`;
  if (medium === 'HugePages' ? sizes.size === 1 : sizes.has(medium.toLowerCase())) return undefined;
  return `medium ${medium}: hugePages storage requested, but there is no resource request for huge pages`;
}

function pageSizesOf(pod: KubeObject): Set<string> {
  const names = Object.keys(podResources(mapOf(pod.spec), { whole: true }).requests);
  return new Set(names.filter((name) => name.startsWith('hugepages-')).map((name) => name.toLowerCase()));
}

/** The scheduler, too, goes ahead once the binder has marked the claim, before it has written the phase. */
const isBound = (claim: KubeObject): boolean =>
  phaseOf(claim) === 'Bound' || (wasBound(claim) && phaseOf(claim) !== 'Lost');

type Use = 'volumeMounts' | 'volumeDevices';

function claimCheck(
  pod: KubeObject,
  node: KubeObject,
  { name, persistentVolumeClaim }: JsonObject,
  uses: readonly Use[],
): Check {
  const claimName = text(at(persistentVolumeClaim, 'claimName')) || `${nameOf(pod)}-${name}`;
  const unprocessed: Describe = (cause) =>
    failedMount(
      `Unable to attach or mount volumes: unmounted volumes=[${name}], unattached volumes=[], failed to process volumes=[${name}]: ${cause}`,
    );
  const unusable: Describe = (cause) => unprocessed(`error processing PVC ${inNamespace(pod, claimName)}: ${cause}`);
  const judgeVolume = (volume: KubeObject | undefined): Check => {
    if (volume === undefined) return unusable('PVC is not bound');
    const mode = at(volume, 'spec', 'volumeMode');
    const misuse = uses.find((use) => (use === 'volumeDevices') !== (mode === 'Block'));
    if (misuse !== undefined)
      return unprocessed(`volume ${name} has volumeMode ${mode}, but is specified in ${misuse}`);
    if (matchesNodeSelector(at(volume, 'spec', 'nodeAffinity', 'required'), node)) return undefined;
    return failedMount(
      `MountVolume.NodeAffinity check failed for volume "${nameOf(volume)}" : no matching NodeSelectorTerms`,
    );
  };
  const judge = (claim: KubeObject | undefined): Check => {
    if (claim === undefined)
      return unusable(`failed to fetch PVC from API server: persistentvolumeclaims ${quote(claimName)} not found`);
    if (volumeNameOf(claim) === '' || !isBound(claim)) return unusable('PVC is not bound');
    return { resource: volumes, name: volumeNameOf(claim), judge: judgeVolume };
  };
  return { resource: claims, name: claimName, judge };
}

/** A kubelet ignores a volume that no container uses. */
export function* volumeChecks(pod: KubeObject, node: KubeObject): Generator<Check> {
  const usedAs = (use: Use): Set<unknown> =>
    new Set(containersOf(mapOf(pod.spec)).flatMap((one) => objects(one[use]).map(({ name }) => name)));
  const used = { volumeMounts: usedAs('volumeMounts'), volumeDevices: usedAs('volumeDevices') };
  const names = containerNames(pod);
  let pageSizes: Set<string> | undefined;
  for (const volume of objects(at(pod, 'spec', 'volumes'))) {
    const uses = (['volumeMounts', 'volumeDevices'] as const).filter((use) => used[use].has(volume.name));
    if (uses.length === 0) continue;
    const describe: Describe = (cause) =>
      failedMount(`MountVolume.SetUp failed for volume "${volume.name}" : ${cause}`);
    for (const source of [volume, ...objects(at(volume, 'projected', 'sources'))])
      yield* sourceChecks(pod, source, names, describe);
    if (volume.csi !== undefined) yield* driverChecks(mapOf(volume.csi), describe);
    if ((volume.persistentVolumeClaim ?? volume.ephemeral) !== undefined) yield claimCheck(pod, node, volume, uses);
    const error = mediumError(text(at(volume, 'emptyDir', 'medium')), () => (pageSizes ??= pageSizesOf(pod)));
    if (error !== undefined) yield describe(error);
  }
}
