import type { JsonObject, JsonValue } from '../../api/object.ts';
import { each, has, integer, missing, oneOf, part, text, texts } from '../../meta/checks.ts';
import { dnsLabelErrors } from '../../meta/names.ts';
import { causes, type StatusCause } from '../../status/status.ts';

/** Causes in what a volume of one kind is made from, at a path. */
type Check = (source: JsonObject, at: string) => StatusCause[];

const secretErrors = (source: JsonObject, at: string): StatusCause[] =>
  has(source, 'secretRef') ? missing(part(source, 'secretRef'), `${at}.secretRef`, ['name']) : [];

const byteErrors = (value: JsonValue | undefined, at: string, least: number): StatusCause[] => {
  const number = integer(value);
  if (number >= 0 && number <= 255) return [];
  return [causes.invalid(at, number, `must be between ${least} and 255, inclusive`)];
};

/** Whether a name ends in `iqn.YYYY-MM.AUTHORITY:NAME`. As upstream, anything may precede that. */
function isIqn(name: string): boolean {
  const tail = name.split(/[,;*&$|\s]/).at(-1)!;
  const beforeColons = tail.slice(0, -1).split(':').slice(0, -1);
  return beforeColons.some((one) => /iqn\.\d{4}-\d{2}\../.test(one.split(/[^A-Za-z0-9.-]/).at(-1)!));
}

/** Forms of the names of iSCSI initiators and targets. */
const ISCSI_NAMES: Readonly<Record<string, (name: string) => boolean>> = {
  iqn: isIqn,
  eui: (name) => /^eui.[A-Za-z0-9]{16}$/.test(name),
  naa: (name) => /^naa.[A-Za-z0-9]{32}$/.test(name),
};

function iscsiNameErrors(name: string, at: string, brief: boolean): StatusCause[] {
  const form = ISCSI_NAMES[name.slice(0, 3)];
  const rule = brief ? 'must be valid format' : 'must be valid format starting with iqn, eui, or naa';
  if (form === undefined) return [causes.invalid(at, name, rule)];
  return form(name) ? [] : [causes.invalid(at, name, 'must be valid format')];
}

/** Causes in an iSCSI volume; a persistent one needs the name of its secret. */
export const iscsiErrors = (source: JsonObject, at: string, persistent: boolean): StatusCause[] => {
  const iqn = text(source.iqn);
  const authenticated = source.chapAuthDiscovery === true || source.chapAuthSession === true;
  return [
    ...missing(source, at, ['targetPortal', 'iqn']),
    ...(iqn === '' ? [] : iscsiNameErrors(iqn, `${at}.iqn`, persistent)),
    ...byteErrors(source.lun, `${at}.lun`, 0),
    ...(authenticated && !has(source, 'secretRef') ? [causes.required(`${at}.secretRef`)] : []),
    ...(persistent ? secretErrors(source, at) : []),
    ...(has(source, 'initiatorName')
      ? iscsiNameErrors(text(source.initiatorName), `${at}.initiatorname`, persistent)
      : []),
  ];
};

/** Causes in a Fibre Channel volume. */
export const fibreChannelErrors: Check = (source, at) => {
  const [targets, ids] = [texts(source, 'targetWWNs'), texts(source, 'wwids')];
  const here = `${at}.targetWWNs`;
  const out: StatusCause[] = [];
  if (targets.length === 0 && ids.length === 0) {
    out.push(causes.required(here, 'must specify either targetWWNs or wwids, but not both'));
  }
  if (targets.length === 0) return out;
  if (ids.length > 0) {
    out.push(causes.invalid(here, targets, 'targetWWNs and wwids can not be specified simultaneously'));
  }
  if (has(source, 'lun')) return [...out, ...byteErrors(source.lun, `${at}.lun`, 0)];
  return [...out, causes.required(`${at}.lun`, 'lun is required if targetWWNs is specified')];
};

const HOST_PORTS = 'must be a host:port pair or multiple pairs separated by commas';

/** Causes in a Quobyte volume. */
export const quobyteErrors: Check = (source, at) => {
  const registry = text(source.registry);
  const out: StatusCause[] = [];
  if (registry === '') out.push(causes.required(`${at}.registry`, HOST_PORTS));
  else if (text(source.tenant).length > 64) {
    out.push(causes.required(`${at}.tenant`, 'must be a UUID and may not exceed a length of 64 characters'));
  } else {
    const bad = registry.split(',').filter((pair) => !/^(\[[^\]]*\]|[^:[\]]*):[^:[\]]*$/.test(pair));
    out.push(...bad.map(() => causes.invalid(`${at}.registry`, registry, HOST_PORTS)));
  }
  return [...out, ...missing(source, at, ['volume'])];
};

const MANAGED = '/subscriptions/{sub-id}/resourcegroups/{group-name}/providers/microsoft.compute/disks/{disk-id}';
const BLOB = 'https://{account-name}.blob.core.windows.net/{container-name}/{disk-name}.vhd';

/** Causes in an Azure disk. */
export const azureDiskErrors: Check = (source, at) => {
  const uri = text(source.diskURI);
  const out = missing(source, at, ['diskName', 'diskURI']);
  if (has(source, 'cachingMode')) {
    out.push(...oneOf(source.cachingMode, `${at}.cachingMode`, ['None', 'ReadOnly', 'ReadWrite']));
  }
  if (!has(source, 'kind')) return out;
  out.push(...oneOf(source.kind, `${at}.kind`, ['Dedicated', 'Managed', 'Shared']));
  const [start, form] = source.kind === 'Managed' ? ['/subscriptions/', MANAGED] : ['https://', BLOB];
  return uri.startsWith(start) ? out : [...out, causes.notSupported(`${at}.diskURI`, uri, [form])];
};

/** Causes in a StorageOS volume. */
export const storageOsErrors: Check = (source, at) => {
  const [name, namespace] = [text(source.volumeName), text(source.volumeNamespace)];
  return [
    ...missing(source, at, ['volumeName']),
    ...(name === '' ? [] : each(`${at}.volumeName`, name, dnsLabelErrors(name))),
    ...(namespace === '' ? [] : each(`${at}.volumeNamespace`, namespace, dnsLabelErrors(namespace))),
    ...secretErrors(source, at),
  ];
};

/** Causes in a Flocker volume. */
export const flockerErrors: Check = (source, at) => {
  const [name, uuid] = [text(source.datasetName), text(source.datasetUUID)];
  const out: StatusCause[] = [];
  if (name === '' && uuid === '') out.push(causes.required(at, 'one of datasetName and datasetUUID is required'));
  if (name !== '' && uuid !== '') {
    out.push(causes.invalid(at, 'resource', 'datasetName and datasetUUID can not be specified simultaneously'));
  }
  return name.includes('/') ? [...out, causes.invalid(`${at}.datasetName`, name, "must not contain '/'")] : out;
};

/** Causes in a Cinder volume. */
export const cinderErrors: Check = (source, at) => [...missing(source, at, ['volumeID']), ...secretErrors(source, at)];

/** Causes in a flex volume. */
export const flexErrors: Check = (source, at) => {
  const reserved = Object.keys(part(source, 'options')).filter((key) =>
    /\.(kubernetes|k8s)\.io$/.test(`.${key.split('/')[0]!.toLowerCase()}`),
  );
  return [
    ...missing(source, at, ['driver']),
    ...reserved.map((key) =>
      causes.invalid(`${at}.options[${key}]`, key, 'kubernetes.io and k8s.io namespaces are reserved'),
    ),
  ];
};

/** Causes in a disk of AWS or GCE, whose name stands in a field. */
export const partitionErrors =
  (name: string): Check =>
  (source, at) => [...missing(source, at, [name]), ...byteErrors(source.partition, `${at}.partition`, 1)];

export const withKeys =
  (...keys: string[]): Check =>
  (source, at) =>
    missing(source, at, keys);

export const cephErrors: Check = (source, at) =>
  texts(source, 'monitors').length === 0 ? [causes.required(`${at}.monitors`)] : [];

export const rbdErrors: Check = (source, at) => [...cephErrors(source, at), ...missing(source, at, ['image'])];

export function nfsErrors(source: JsonObject, at: string): StatusCause[] {
  const out = missing(source, at, ['server', 'path']);
  const path = text(source.path);
  return path.startsWith('/') ? out : [...out, causes.invalid(`${at}.path`, path, 'must be an absolute path')];
}
