import { recordsOf } from '../../keyspace/shared/pages.ts';
import { mapOf, objects, text } from '../../machinery/api/fields.ts';
import { isObject, type JsonObject, type KubeObject } from '../../machinery/api/object.ts';
import { containerNodeNumber } from '../../machinery/meta/container-nodes.ts';
import type { Keyspace } from '../../protocol/storage/keyspace.ts';
import { parseJsonBytes } from '../../util/json-bytes.ts';

/** Kinds of objects that a node may be related to. */
export type RelatedKind =
  | 'secrets'
  | 'configmaps'
  | 'persistentvolumeclaims'
  | 'persistentvolumes'
  | 'serviceaccounts'
  | 'pods'
  | 'podcertificaterequests'
  | 'resourceclaims'
  | 'resourceslices'
  | 'volumeattachments';

const VOLUMES = '/registry/persistentvolumes/';
const MIRROR = 'kubernetes.io/config.mirror';

const read = (value: Uint8Array) => parseJsonBytes<KubeObject>(value);

async function readOne(keyspace: Keyspace, key: string): Promise<KubeObject | undefined> {
  const [record] = (await keyspace.get([key], { type: 'linearizable' })).records;
  return record === undefined ? undefined : read(record.value);
}

/** The pods of a namespace, or of all, that are bound to the node, without mirror pods, which refer to nothing. */
async function* podsOf(keyspace: Keyspace, node: string, namespace?: string): AsyncGenerator<KubeObject, void> {
  const records = recordsOf(keyspace, {
    prefix: namespace === undefined ? '/registry/pods/' : `/registry/pods/${namespace}/`,
    term: `node:${node}`,
    limit: 0,
    consistency: { type: 'linearizable' },
  });
  for await (const { value } of records) {
    const pod = read(value);
    if (pod.metadata.annotations?.[MIRROR] === undefined) yield pod;
  }
}

function containersOf(pod: KubeObject): JsonObject[] {
  const spec = mapOf(pod.spec);
  return ['initContainers', 'containers', 'ephemeralContainers'].flatMap((list) => objects(spec[list]));
}

const volumesOf = (pod: KubeObject): JsonObject[] => objects(mapOf(pod.spec).volumes);

/** Names in `env` and `envFrom`: `which` is `configMap` or `secret`. */
function* environmentNames(pod: KubeObject, which: string): Generator<string> {
  for (const container of containersOf(pod)) {
    for (const source of objects(container.envFrom)) yield text(mapOf(source[`${which}Ref`]).name);
    for (const { valueFrom } of objects(container.env)) yield text(mapOf(mapOf(valueFrom)[`${which}KeyRef`]).name);
  }
}

function* projectedNames(pod: KubeObject, which: string): Generator<string> {
  for (const volume of volumesOf(pod)) {
    for (const source of objects(mapOf(volume.projected).sources)) yield text(mapOf(source[which]).name);
  }
}

/** Volume types with a `secretRef` (or two) to a secret in the pod's namespace. */
const secretVolumes = ['cephfs', 'cinder', 'flexVolume', 'rbd', 'iscsi', 'scaleIO', 'storageos'];

/** Names of the secrets that a pod names, some of them empty. */
export function* secretNames(pod: KubeObject): Generator<string> {
  for (const { name } of objects(mapOf(pod.spec).imagePullSecrets)) yield text(name);
  yield* environmentNames(pod, 'secret');
  yield* projectedNames(pod, 'secret');
  for (const volume of volumesOf(pod)) {
    yield text(mapOf(volume.secret).secretName);
    yield text(mapOf(volume.azureFile).secretName);
    yield text(mapOf(mapOf(volume.csi).nodePublishSecretRef).name);
    for (const type of secretVolumes) yield text(mapOf(mapOf(volume[type]).secretRef).name);
  }
}

/** Names of the config maps that a pod names, some of them empty. */
export function* configMapNames(pod: KubeObject): Generator<string> {
  yield* environmentNames(pod, 'configMap');
  yield* projectedNames(pod, 'configMap');
  for (const volume of volumesOf(pod)) yield text(mapOf(volume.configMap).name);
}

export function* claimNames(pod: KubeObject): Generator<string> {
  for (const volume of volumesOf(pod)) {
    yield text(mapOf(volume.persistentVolumeClaim).claimName);
    if (isObject(volume.ephemeral)) yield `${pod.metadata.name}-${text(volume.name)}`;
  }
}

/** The status counts only for claims that the spec makes from a template. */
export function* resourceClaimNames(pod: KubeObject): Generator<string> {
  const statuses = objects(mapOf(pod.status).resourceClaimStatuses);
  const generated = new Map(statuses.map(({ name, resourceClaimName }) => [name, resourceClaimName]));
  for (const { name, resourceClaimName } of objects(mapOf(pod.spec).resourceClaims))
    yield text(resourceClaimName ?? generated.get(name));
}

/** With the claim that the scheduler made for extended resources. */
export function* allResourceClaimNames(pod: KubeObject): Generator<string> {
  yield* resourceClaimNames(pod);
  yield text(mapOf(mapOf(pod.status).extendedResourceClaimStatus).resourceClaimName);
}

function* accountNames(pod: KubeObject): Generator<string> {
  yield text(mapOf(pod.spec).serviceAccountName);
}

type Related = (keyspace: Keyspace, node: string, namespace: string, name: string) => Promise<boolean>;

const includes = (names: Iterable<string>, name: string): boolean => {
  for (const n of names) if (n === name) return true;
  return false;
};

/** Objects of the pod's namespace that the pod names. */
const named =
  (names: (pod: KubeObject) => Iterable<string>): Related =>
  async (keyspace, node, namespace, name) => {
    for await (const pod of podsOf(keyspace, node, namespace)) if (includes(names(pod), name)) return true;
    return false;
  };

/** Objects that say themselves which node they belong to. */
const ofNode =
  (key: (namespace: string, name: string) => string): Related =>
  async (keyspace, node, namespace, name) => {
    const found = await readOne(keyspace, key(namespace, name));
    return text(mapOf(found?.spec).nodeName) === node;
  };

const clusterScoped =
  (related: Related): Related =>
  async (keyspace, node, namespace, name) =>
    namespace === '' && related(keyspace, node, namespace, name);

/** The only link between a volume and a claim. A claim's `volumeName` proves nothing, because its creator chooses it. */
function claimOf(volume: KubeObject | undefined): [namespace: string, name: string] {
  const { namespace, name } = mapOf(mapOf(volume?.spec).claimRef);
  return [text(namespace), text(name)];
}

/** Volumes whose claim a pod on the node uses. */
const volume: Related = async (keyspace, node, _namespace, name) =>
  isRelated(keyspace, node, 'persistentvolumeclaims', ...claimOf(await readOne(keyspace, VOLUMES + name)));

/** References to secrets in the CSI source of a volume that kubelets follow; the others are for controllers. */
const csiSecrets = ['nodePublishSecretRef', 'nodeStageSecretRef', 'nodeExpandSecretRef'];

/** Secrets that kubelets need for a volume, as `namespace/name`; a namespace that is not said is that of its claim. */
function* volumeSecrets({ spec }: KubeObject): Generator<string> {
  const source = mapOf(spec);
  const claimed = text(mapOf(source.claimRef).namespace);
  const azure = mapOf(source.azureFile);
  yield `${text(azure.secretNamespace) || claimed}/${text(azure.secretName)}`;
  const csi = mapOf(source.csi);
  for (const ref of [
    ...secretVolumes.map((type) => mapOf(source[type]).secretRef),
    ...csiSecrets.map((field) => csi[field]),
  ])
    yield `${text(mapOf(ref).namespace) || claimed}/${text(mapOf(ref).name)}`;
}

/** All volumes. Those that the claims name come first, so that a kubelet's usual request needs no scan. */
async function* candidateVolumes(
  keyspace: Keyspace,
  node: string,
  claims: Iterable<string>,
): AsyncGenerator<KubeObject, void> {
  for (const key of claims) {
    const claim = await readOne(keyspace, `/registry/persistentvolumeclaims/${key}`);
    const volumeName = text(mapOf(claim?.spec).volumeName);
    const likely = volumeName === '' ? undefined : await readOne(keyspace, VOLUMES + volumeName);
    if (likely !== undefined) yield likely;
  }
  // Under release 0.4.0 a container node could create any volume, so only one that a claim is bound to counts.
  if (containerNodeNumber(node) !== undefined) return;
  for await (const { value } of recordsOf(keyspace, {
    prefix: VOLUMES,
    limit: 0,
    consistency: { type: 'linearizable' },
  }))
    yield read(value);
}

/** Secrets, of any namespace, that the volumes of claims on the node need. */
async function isVolumeSecret(keyspace: Keyspace, node: string, namespace: string, name: string): Promise<boolean> {
  const claims = new Set<string>();
  for await (const pod of podsOf(keyspace, node))
    for (const claim of claimNames(pod)) if (claim !== '') claims.add(`${pod.metadata.namespace}/${claim}`);
  if (claims.size === 0) return false;
  for await (const candidate of candidateVolumes(keyspace, node, claims))
    if (claims.has(claimOf(candidate).join('/')) && includes(volumeSecrets(candidate), `${namespace}/${name}`))
      return true;
  return false;
}

const relations: Record<RelatedKind, Related> = {
  secrets: async (...of) => (await named(secretNames)(...of)) || isVolumeSecret(...of),
  configmaps: named(configMapNames),
  persistentvolumeclaims: named(claimNames),
  serviceaccounts: named(accountNames),
  resourceclaims: named(allResourceClaimNames),
  persistentvolumes: clusterScoped(volume),
  pods: ofNode((namespace, name) => `/registry/pods/${namespace}/${name}`),
  podcertificaterequests: ofNode((namespace, name) => `/registry/podcertificaterequests/${namespace}/${name}`),
  resourceslices: clusterScoped(ofNode((_namespace, name) => `/registry/resourceslices/${name}`)),
  volumeattachments: clusterScoped(ofNode((_namespace, name) => `/registry/volumeattachments/${name}`)),
};

/**
 * Whether an object belongs to a node or is referred to by a pod bound to it, as a quorum confirms it. The pods are
 * found by the index term `node:NAME`.
 */
export async function isRelated(
  keyspace: Keyspace,
  node: string,
  kind: RelatedKind,
  namespace: string,
  name: string,
): Promise<boolean> {
  return name !== '' && relations[kind](keyspace, node, namespace, name);
}
