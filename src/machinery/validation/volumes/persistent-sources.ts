import type { JsonObject } from '../../api/object.ts';
import { each, has, missing, oneOf, part, requiredText, text } from '../../meta/checks.ts';
import { dnsLabelErrors, dnsSubdomainErrors } from '../../meta/names.ts';
import { causes, type StatusCause } from '../../status/status.ts';
import { backstepErrors } from '../shared/paths.ts';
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
} from './network-volumes.ts';

/** Causes in what a persistent volume of one kind is made from, at a path; `name` is the volume's. */
type Check = (source: JsonObject, at: string, name: string) => StatusCause[];

const MAX_DRIVER = 63;
/** Most characters that a volume's name and its iSCSI portal may have together. */
const MAX_PORTAL = 64;
const HOST_PATH_TYPES = [
  ...['', 'BlockDevice', 'CharDevice', 'Directory', 'DirectoryOrCreate', 'File', 'FileOrCreate', 'Socket'],
];

/** Causes in the name of a CSI driver. */
export function driverNameErrors(name: string, at: string): StatusCause[] {
  if (name === '') return [causes.required(at)];
  const out = name.length > MAX_DRIVER ? [causes.tooLong(at, MAX_DRIVER)] : [];
  return [...out, ...each(at, name, dnsSubdomainErrors(name.toLowerCase()))];
}

/** Secrets of persistent volumes are in a namespace of their own choice. */
const withSecretNamespace =
  (check: Check): Check =>
  (source, at, name) => [
    ...check(source, at, name),
    ...(has(source, 'secretRef') ? missing(part(source, 'secretRef'), `${at}.secretRef`, ['namespace']) : []),
  ];

function pathErrors(source: JsonObject, at: string): StatusCause[] {
  const path = text(source.path);
  if (path === '') return [causes.required(`${at}.path`)];
  return backstepErrors(path, `${at}.path`);
}

export function hostPathErrors(source: JsonObject, at: string): StatusCause[] {
  const out = pathErrors(source, at);
  if (text(source.path) === '' || !has(source, 'type')) return out;
  return [...out, ...oneOf(source.type, `${at}.type`, HOST_PATH_TYPES)];
}

function glusterErrors(source: JsonObject, at: string): StatusCause[] {
  const out = missing(source, at, ['endpoints', 'path']);
  const key = 'endpointsNamespace';
  if (!has(source, key)) return out;
  const namespace = text(source[key]);
  const why = 'if the endpointnamespace is set, it must be a valid namespace name';
  return [...out, ...each(`${at}.${key}`, namespace, namespace === '' ? [why] : dnsLabelErrors(namespace))];
}

function iscsiVolumeErrors(source: JsonObject, at: string, name: string): StatusCause[] {
  const portal = text(source.targetPortal);
  const out = portal === '' ? [causes.required(`${at}.targetPortal`)] : [];
  if (has(source, 'initiatorName') && `${name}:${portal}`.length > MAX_PORTAL) {
    const why = `Total length of <volume name>:<iscsi.targetPortal> must be under ${MAX_PORTAL} characters if iscsi.initiatorName is specified.`;
    out.push(causes.invalid(`${at}.targetportal`, portal, why));
  }
  return [...out, ...iscsiErrors({ ...source, targetPortal: portal || '-' }, at, true)];
}

const CSI_SECRETS: readonly string[] = ['controllerPublish', 'controllerExpand', 'nodePublish', 'nodeExpand'];

const secretErrors = (reference: JsonObject, at: string): StatusCause[] => [
  ...requiredText(reference.name, `${at}.name`, dnsSubdomainErrors),
  ...requiredText(reference.namespace, `${at}.namespace`, dnsLabelErrors),
];

function csiErrors(source: JsonObject, at: string): StatusCause[] {
  const secrets = CSI_SECRETS.map((use) => `${use}SecretRef`).filter((key) => has(source, key));
  return [
    ...driverNameErrors(text(source.driver), `${at}.driver`),
    ...missing(source, at, ['volumeHandle']),
    ...secrets.flatMap((key) => secretErrors(part(source, key), `${at}.${key}`)),
  ];
}

/** Kinds of volumes in the order in which upstream looks for them: key in the API, and what is checked. */
export const persistentSources: ReadonlyMap<string, Check> = new Map<string, Check>([
  ['hostPath', hostPathErrors],
  ['gcePersistentDisk', (source, at) => partitionErrors('pdName')(source, at.replace(/gceP/, 'p'))],
  ['awsElasticBlockStore', partitionErrors('volumeID')],
  ['glusterfs', glusterErrors],
  ['flocker', flockerErrors],
  ['nfs', nfsErrors],
  ['rbd', rbdErrors],
  ['quobyte', quobyteErrors],
  ['cephfs', cephErrors],
  ['iscsi', iscsiVolumeErrors],
  ['cinder', withSecretNamespace(cinderErrors)],
  ['fc', fibreChannelErrors],
  ['flexVolume', flexErrors],
  [
    'azureFile',
    (source, at) => [
      ...missing(source, at, ['secretName', 'shareName']),
      ...(has(source, 'secretNamespace') ? missing(source, at, ['secretNamespace']) : []),
    ],
  ],
  ['vsphereVolume', withKeys('volumePath')],
  ['photonPersistentDisk', withKeys('pdID')],
  ['portworxVolume', withKeys('volumeID')],
  ['azureDisk', azureDiskErrors],
  ['scaleIO', withKeys('gateway', 'system', 'volumeName')],
  ['local', pathErrors],
  ['storageos', withSecretNamespace(storageOsErrors)],
  ['csi', csiErrors],
]);

/** Causes in the one source that the spec of a volume has to have. */
export function sourceErrors(spec: JsonObject, at: string, name: string): StatusCause[] {
  const present = [...persistentSources.keys()].filter((key) => has(spec, key));
  if (present.length === 0) return [causes.required(at, 'must specify a volume type')];
  return present.flatMap((key, i) => {
    // Upstream does not mind a flex volume beside others.
    if (i > 0 && key !== 'flexVolume') {
      const shown = key === 'cephfs' ? 'cephFS' : key;
      return [causes.forbidden(`${at}.${shown}`, 'may not specify more than 1 volume type')];
    }
    const out = persistentSources.get(key)!(part(spec, key), `${at}.${key}`, name);
    if (key !== 'local' || has(spec, 'nodeAffinity')) return out;
    return [...out, causes.required(`${at}.nodeAffinity`, 'Local volume requires node affinity')];
  });
}
