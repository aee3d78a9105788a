import { isNumeric } from '../../../util/go-numbers.ts';
import { isOn } from '../../api/features.ts';
import type { JsonObject } from '../../api/object.ts';
import { compareQuantities } from '../../api/quantity.ts';
import {
  each,
  has,
  missing,
  oneOf,
  part,
  parts,
  requiredText,
  text,
  textsAt,
  tokenLifetimeFaults,
} from '../../meta/checks.ts';
import { templateMetadataFaults } from '../../meta/metadata.ts';
import { dnsLabelErrors, dnsSubdomainErrors } from '../../meta/names.ts';
import { causes, type StatusCause } from '../../status/status.ts';
import { checkPodCertificateProjection } from '../certificates/pod-certificate-projection.ts';
import { trustBundleProjectionErrors } from '../certificates/trust-bundles.ts';
import { fileModeErrors, filePathErrors } from '../shared/paths.ts';
import {
  azureDiskErrors,
  cephErrors,
  cinderErrors,
  fibreChannelErrors,
  flexErrors,
  flockerErrors,
  iscsiErrors,
  nfsErrors,
  partitionErrors,
  quobyteErrors,
  rbdErrors,
  storageOsErrors,
  withKeys,
} from '../volumes/network-volumes.ts';
import { driverNameErrors, hostPathErrors } from '../volumes/persistent-sources.ts';
import { claimSpecErrors } from '../volumes/volumes.ts';
import { isExempt } from './exemptions.ts';
import { fieldReferenceErrors, resourceReferenceErrors, VOLUME_FIELDS } from './field-references.ts';

const PULL_POLICIES = ['Always', 'IfNotPresent', 'Never'];

const MAX_ISCSI_DEVICE = 64;
const ISCSI_DEVICE_RULE =
  'Total length of <volume name>:<iscsi.targetPortal> must be under 64 characters if iscsi.initiatorName is specified.';

type Check = (source: JsonObject, at: string, volume: VolumeContext) => StatusCause[];

interface VolumeContext {
  name: string;
  /** Name of the pod; empty in a template. */
  pod: string;
}

function itemErrors(source: JsonObject, at: string): StatusCause[] {
  return parts(source, 'items').flatMap((item, i) => [
    ...missing(item, `${at}.items[${i}]`, ['key', 'path']),
    ...filePathErrors(text(item.path), `${at}.items[${i}].path`),
    ...fileModeErrors(item.mode, `${at}.items[${i}].mode`),
  ]);
}

const files =
  (name: string): Check =>
  (source, at) => [
    ...missing(source, at, [name]),
    ...fileModeErrors(source.defaultMode, `${at}.defaultMode`),
    ...itemErrors(source, at),
  ];

function downwardErrors(source: JsonObject, at: string): StatusCause[] {
  return parts(source, 'items').flatMap((item) => {
    const out = [...missing(item, at, ['path']), ...filePathErrors(text(item.path), `${at}.path`)];
    const [field, resource] = [has(item, 'fieldRef'), has(item, 'resourceFieldRef')];
    if (field) out.push(...fieldReferenceErrors(part(item, 'fieldRef'), VOLUME_FIELDS, `${at}.fieldRef`));
    if (field && resource) {
      const why = 'fieldRef and resourceFieldRef can not be specified simultaneously';
      out.push(causes.invalid(at, 'resource', why));
    } else if (resource) {
      out.push(...resourceReferenceErrors(part(item, 'resourceFieldRef'), `${at}.resourceFieldRef`, true));
    } else if (!field) out.push(causes.required(at, 'one of fieldRef and resourceFieldRef is required'));
    return [...out, ...fileModeErrors(item.mode, `${at}.mode`)];
  });
}

function tokenErrors(token: JsonObject, at: string, here: string): StatusCause[] {
  const seconds = isNumeric(token.expirationSeconds) ? token.expirationSeconds : 0;
  const out = tokenLifetimeFaults(seconds, `${here}.expirationSeconds`);
  const path = text(token.path);
  return [...out, ...(path === '' ? [causes.required(`${at}.path`)] : filePathErrors(path, `${at}.path`))];
}

const PROJECTED = ['secret', 'configMap', 'downwardAPI', 'serviceAccountToken', 'clusterTrustBundle', 'podCertificate'];

/** Causes in what a volume brings together: its parts, and paths that several of them fill. */
function projectedErrors(volume: JsonObject, at: string): StatusCause[] {
  const paths = new Set<string>();
  const out = fileModeErrors(volume.defaultMode, `${at}.defaultMode`);
  const collide = (path: string, shown: string) => {
    if (path !== '' && paths.has(path)) out.push(causes.invalid(at, shown, 'conflicting duplicate paths'));
    paths.add(path);
  };
  for (const [i, source] of parts(volume, 'sources').entries()) {
    const here = `${at}.sources[${i}]`;
    for (const key of ['secret', 'configMap']) {
      if (!has(source, key)) continue;
      const own = part(source, key);
      out.push(...missing(own, `${here}.${key}`, ['name']), ...itemErrors(own, `${here}.${key}`));
      for (const { path } of parts(own, 'items')) collide(text(path), text(own.name));
    }
    const downward = part(source, 'downwardAPI');
    out.push(...downwardErrors(downward, `${here}.downwardAPI`));
    for (const { path } of parts(downward, 'items')) collide(text(path), text(path));
    if (has(source, 'serviceAccountToken')) {
      out.push(...tokenErrors(part(source, 'serviceAccountToken'), at, `${here}.serviceAccountToken`));
    }
    if (has(source, 'clusterTrustBundle')) {
      const bundle = part(source, 'clusterTrustBundle');
      out.push(...trustBundleProjectionErrors(bundle, `${here}.clusterTrustBundle`));
      collide(text(bundle.path), text(bundle.path));
    }
    if (has(source, 'podCertificate')) {
      checkPodCertificateProjection(part(source, 'podCertificate'), `${here}.podCertificate`, out, (path) =>
        collide(path, path),
      );
    }
    if (PROJECTED.filter((key) => has(source, key)).length > 1) {
      out.push(causes.forbidden(here, 'may not specify more than 1 volume type per source'));
    }
  }
  return out;
}

function csiErrors(source: JsonObject, at: string): StatusCause[] {
  const out = driverNameErrors(text(source.driver), `${at}.driver`);
  if (!has(source, 'nodePublishSecretRef')) return out;
  const name = text(part(source, 'nodePublishSecretRef').name);
  if (name === '') return [...out, causes.required(`${at}.nodePublishSecretRef.name`)];
  return [...out, ...each(`${at}.name`, name, dnsSubdomainErrors(name))];
}

function ephemeralErrors(source: JsonObject, at: string, { name, pod }: VolumeContext): StatusCause[] {
  const here = `${at}.volumeClaimTemplate`;
  const out: StatusCause[] = [];
  if (!has(source, 'volumeClaimTemplate')) out.push(causes.required(here));
  else {
    const template = part(source, 'volumeClaimTemplate');
    out.push(
      ...templateMetadataFaults(part(template, 'metadata'), `${here}.metadata`),
      ...claimSpecErrors(part(template, 'spec'), `${here}.spec`),
    );
  }
  if (pod === '' || name === '') return out;
  const shown = JSON.stringify(`${pod}-${name}`);
  const errors = dnsSubdomainErrors(`${pod}-${name}`).map((why) => `PVC name ${shown}: ${why}`);
  return [...out, ...each(`${at.slice(0, at.lastIndexOf('.'))}.name`, name, errors)];
}

function imageErrors(source: JsonObject, at: string, { pod }: VolumeContext): StatusCause[] {
  const isRequired = isOn('TemplateImageReferenceRequired') ? !isExempt('emptyImageReference') : pod !== '';
  const out = isRequired ? missing(source, at, ['reference']) : [];
  return [...out, ...oneOf(source.pullPolicy, `${at}.pullPolicy`, PULL_POLICIES)];
}

/** Kinds of volumes in the order in which upstream looks for them. */
const sources: ReadonlyMap<string, Check> = new Map<string, Check>([
  [
    'emptyDir',
    ({ sizeLimit }, at) =>
      typeof sizeLimit === 'string' && compareQuantities(sizeLimit, '0') < 0
        ? [causes.forbidden(`${at}.sizeLimit`, 'SizeLimit field must be a valid resource quantity')]
        : [],
  ],
  ['hostPath', hostPathErrors],
  [
    'gitRepo',
    (source, at) => [
      ...missing(source, at, ['repository']),
      ...filePathErrors(text(source.directory), `${at}.directory`),
    ],
  ],
  [
    'gcePersistentDisk',
    (source, at) => partitionErrors('pdName')(source, at.replace(/gcePersistentDisk$/, 'persistentDisk')),
  ],
  ['awsElasticBlockStore', partitionErrors('volumeID')],
  ['secret', files('secretName')],
  ['nfs', nfsErrors],
  [
    'iscsi',
    (source, at, { name }) => {
      const out = iscsiErrors(source, at, false);
      const long = has(source, 'initiatorName') && `${name}:${text(source.targetPortal)}`.length > MAX_ISCSI_DEVICE;
      return long ? [...out, causes.invalid(at.replace(/iscsi$/, 'name'), name, ISCSI_DEVICE_RULE)] : out;
    },
  ],
  ['glusterfs', withKeys('endpoints', 'path')],
  ['flocker', flockerErrors],
  ['persistentVolumeClaim', withKeys('claimName')],
  ['rbd', rbdErrors],
  ['cinder', cinderErrors],
  ['cephfs', cephErrors],
  ['quobyte', quobyteErrors],
  [
    'downwardAPI',
    (source, at) => [...fileModeErrors(source.defaultMode, `${at}.defaultMode`), ...downwardErrors(source, at)],
  ],
  ['fc', fibreChannelErrors],
  ['flexVolume', flexErrors],
  ['configMap', files('name')],
  ['azureFile', withKeys('secretName', 'shareName')],
  ['vsphereVolume', withKeys('volumePath')],
  ['photonPersistentDisk', withKeys('pdID')],
  ['portworxVolume', withKeys('volumeID')],
  ['azureDisk', azureDiskErrors],
  ['storageos', storageOsErrors],
  ['projected', projectedErrors],
  ['scaleIO', withKeys('gateway', 'system', 'volumeName')],
  ['csi', csiErrors],
  ['ephemeral', ephemeralErrors],
  ['image', imageErrors],
]);

/** Upstream misspells two of the fields that are one too many. */
const SHOWN: Readonly<Record<string, string>> = { cephfs: 'cephFS', downwardAPI: 'downwarAPI' };

function sourceErrors(volume: JsonObject, at: string, context: VolumeContext): StatusCause[] {
  const [first, ...others] = [...sources.keys()].filter((key) => has(volume, key));
  if (first === undefined) return [causes.required(at, 'must specify a volume type')];
  return [
    ...sources.get(first)!(part(volume, first), `${at}.${first}`, context),
    ...others.map((key) => causes.forbidden(`${at}.${SHOWN[key] ?? key}`, 'may not specify more than 1 volume type')),
  ];
}

/** Causes in the volumes of a pod, and those volumes that have none, by name. `pod` is its name; empty in a template. */
export function podVolumes(
  spec: JsonObject,
  path: string,
  pod: string,
): [ReadonlyMap<string, JsonObject>, StatusCause[]] {
  const good = new Map<string, JsonObject>();
  const out: StatusCause[] = [];
  const volumes = parts(spec, 'volumes');
  const created = textsAt(
    volumes.filter((volume) => has(volume, 'ephemeral')),
    'name',
  );
  for (const [i, volume] of volumes.entries()) {
    const at = `${path}.volumes[${i}]`;
    const name = text(volume.name);
    const errors = sourceErrors(volume, at, { name, pod });
    errors.push(...requiredText(name, `${at}.name`, dnsLabelErrors));
    if (good.has(name)) errors.push(causes.duplicate(`${at}.name`, name));
    if (errors.length === 0) good.set(name, volume);
    out.push(...errors);
    const claim = text(part(volume, 'persistentVolumeClaim').claimName);
    if (pod === '' || !claim.startsWith(`${pod}-`) || !created.has(claim.slice(pod.length + 1))) continue;
    const why = 'must not reference a PVC that gets created for an ephemeral volume';
    out.push(causes.invalid(`${at}.persistentVolumeClaim.claimName`, claim, why));
  }
  return [good, out];
}
