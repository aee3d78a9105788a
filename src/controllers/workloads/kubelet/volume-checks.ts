/** What a kubelet checks when it mounts a pod's volumes. */

import { builtinRow } from '../../../apiserver/admission/lookup.ts';
import { containersOf } from '../../../apiserver/admission/pods.ts';
import { at, mapOf, objects, text, texts } from '../../../machinery/api/fields.ts';
import { matchesLabelSelector } from '../../../machinery/api/label-selector.ts';
import type { JsonObject, JsonValue, KubeObject } from '../../../machinery/api/object.ts';
import { podResources } from '../../../machinery/api/pod-resources.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import { quote } from '../../../machinery/status/status.ts';
import { core } from '../../runtime/client.ts';
import { readList } from '../../runtime/views.ts';
import { csiDrivers } from '../volumes/store.ts';
import { claimCheck, failedMount, type Use, unprocessedVolume } from './claim-checks.ts';
import { containerNames, resourceFieldError } from './container-checks.ts';
import { type Check, DATA_KINDS, type DataKind, type Describe, dataCheck, type Finding, hasKey } from './findings.ts';

const trustBundles = builtinRow('certificates.k8s.io/v1beta1', 'clustertrustbundles');
const MISSING_KEY = {
  secret: 'references non-existent secret key',
  configMap: 'configmap references non-existent config key',
} as const;

const REMOVED_TYPES = [
  'cephfs',
  'flocker',
  'glusterfs',
  'photonPersistentDisk',
  'quobyte',
  'rbd',
  'scaleIO',
  'storageos',
];
const NO_GIT =
  'git-repo volume plugin has been disabled; if necessary, it may be re-enabled by enabling the feature-gate `GitRepoVolumeDriver`';

interface Bundle {
  signer: string;
  labels: Record<string, string>;
}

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
  if (source.clusterTrustBundle !== undefined) yield trustBundleCheck(mapOf(source.clusterTrustBundle), describe);
}

function trustBundleCheck({ name, signerName, labelSelector, optional }: JsonObject, describe: Describe): Check {
  if (optional === true) return undefined;
  const missing = (cause: string): Finding => describe(`while getting ClusterTrustBundle: ${cause}`);
  if (name !== undefined)
    return existenceCheck(
      trustBundles,
      text(name),
      missing(`clustertrustbundle.certificates.k8s.io ${quote(text(name))} not found`),
    );
  return async (cluster) => {
    const summarize = ({ spec, metadata }: KubeObject): Bundle => ({
      signer: text(at(spec, 'signerName')),
      labels: metadata.labels ?? {},
    });
    const all = await readList(cluster, { name: 'trust bundles', resource: trustBundles, filter: {}, summarize });
    const isSelected = ({ signer, labels }: Bundle): boolean =>
      signer === signerName && labelSelector !== undefined && matchesLabelSelector(labelSelector, labels);
    if (await cluster.meter.measure(() => all.some(isSelected))) return undefined;
    return {
      ...describe('combination of signerName and labelSelector matched zero ClusterTrustBundles'),
      isUncertain: true,
    };
  };
}

function* driverChecks({ driver, nodePublishSecretRef }: JsonObject, describe: Describe): Generator<Check> {
  const judge = (object: KubeObject | undefined): Check => {
    const modes = texts(at(object, 'spec', 'volumeLifecycleModes'));
    if (modes.includes('Ephemeral')) return undefined;
    const cause =
      object === undefined
        ? `SetUpAt failed to get CSI client: driver name ${driver} not found in the list of registered CSI drivers`
        : `SetupAt failed to check volume lifecycle mode: volume mode "Ephemeral" not supported by driver ${driver} (only supports ${JSON.stringify(modes)})`;
    return { ...describe(`kubernetes.io/csi: mounter.${cause}`), isUncertain: true };
  };
  yield { resource: csiDrivers, name: text(driver), judge };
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

/** For a type of volume that a kubelet no longer mounts by itself. */
function pluginCheck(volume: JsonObject, describe: Describe): Check {
  const name = text(volume.name);
  if (volume.gitRepo !== undefined) return { ...describe(NO_GIT), isUncertain: true };
  if (!REMOVED_TYPES.some((type) => volume[type] !== undefined)) return undefined;
  const cause = `failed to get Plugin from volumeSpec for volume "${name}" err=no volume plugin matched`;
  return { ...unprocessedVolume(name, cause), isUncertain: true };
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
    yield pluginCheck(volume, describe);
    if (volume.csi !== undefined) yield* driverChecks(mapOf(volume.csi), describe);
    if ((volume.persistentVolumeClaim ?? volume.ephemeral) !== undefined) yield claimCheck(pod, node, volume, uses);
    const error = mediumError(text(at(volume, 'emptyDir', 'medium')), () => (pageSizes ??= pageSizesOf(pod)));
    if (error !== undefined) yield describe(error);
  }
}
