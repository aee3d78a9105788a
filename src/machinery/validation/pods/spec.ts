import { isNumeric } from '../../../util/go-numbers.ts';
import { isOn } from '../../api/features.ts';
import type { JsonObject, ObjectMeta } from '../../api/object.ts';
import { each, has, integer, oneOf, optionalText, part, parts, text, texts } from '../../meta/checks.ts';
import { addressErrors } from '../../meta/cidr.ts';
import { validateLabels } from '../../meta/metadata.ts';
import { dnsLabelErrors, dnsSubdomainErrors } from '../../meta/names.ts';
import { causes, type StatusCause } from '../../status/status.ts';
import { resourceClaimErrors } from './claims.ts';
import { containerErrors, resourceErrors } from './containers.ts';
import { podResourceErrors } from './resources.ts';
import { affinityErrors, gateErrors, spreadErrors, tolerationErrors } from './scheduling.ts';
import { podSecurityErrors } from './security.ts';
import { containersOf } from './visit.ts';
import { podVolumes } from './volumes.ts';
import { hostProcessErrors, systemErrors } from './windows.ts';

const RESTART_POLICIES = ['Always', 'OnFailure', 'Never'];
const DNS_POLICIES = ['ClusterFirstWithHostNet', 'ClusterFirst', 'Default', 'None'];
const MAX_SERVERS = 3;
const MAX_SEARCHES = 32;
const MAX_SEARCH_LENGTH = 2048;
const MAX_HOSTNAME = 64;
const MAX_INT32 = 2147483647;
/** Names that a pod refers to by, and the rule that each follows. */
const NAMES: readonly [string, (name: string) => string[]][] = [
  ['serviceAccountName', dnsSubdomainErrors],
  ['nodeName', dnsSubdomainErrors],
];
const HOST_NAMES: readonly [string, (name: string) => string[]][] = [
  ['hostname', dnsLabelErrors],
  ['subdomain', dnsLabelErrors],
];

const nameErrors = (spec: JsonObject, names: typeof NAMES, at: string) =>
  names.flatMap(([key, rule]) =>
    text(spec[key]) === '' ? [] : each(`${at}.${key}`, text(spec[key]), rule(text(spec[key]))),
  );

const SEARCH = '_?[a-z0-9]([-_a-z0-9]*[a-z0-9])?';
const SEARCHES = `${SEARCH}(\\.${SEARCH})*`;
const searchPattern = new RegExp(`^${SEARCHES}$`);
const SEARCH_RULE = `a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '_', '-' or '.', and must start and end with an alphanumeric character (e.g. 'example.com', regex used for validation is '${SEARCHES}')`;

const searchErrors = (name: string) => (searchPattern.test(name) ? [] : [SEARCH_RULE]);

function dnsErrors(spec: JsonObject, path: string): StatusCause[] {
  const at = `${path}.dnsConfig`;
  const config = part(spec, 'dnsConfig');
  const [servers, searches] = [texts(config, 'nameservers'), texts(config, 'searches')];
  if (spec.dnsPolicy === 'None') {
    if (!has(spec, 'dnsConfig')) return [causes.required(at, 'must provide `dnsConfig` when `dnsPolicy` is None')];
    if (servers.length === 0) {
      const why = 'must provide at least one DNS nameserver when `dnsPolicy` is None';
      return [causes.required(`${at}.nameservers`, why)];
    }
  }
  const out: StatusCause[] = [];
  if (servers.length > MAX_SERVERS) {
    out.push(causes.invalid(`${at}.nameservers`, servers, `must not have more than ${MAX_SERVERS} nameservers`));
  }
  out.push(...servers.flatMap((ip, i) => each(`${at}.nameservers[${i}]`, ip, addressErrors(ip))));
  if (searches.length > MAX_SEARCHES) {
    out.push(causes.invalid(`${at}.searches`, searches, `must not have more than ${MAX_SEARCHES} search paths`));
  }
  if (searches.join(' ').length > MAX_SEARCH_LENGTH) {
    const why = `must not have more than ${MAX_SEARCH_LENGTH} characters (including spaces) in the search list`;
    out.push(causes.invalid(`${at}.searches`, searches, why));
  }
  for (const [i, search] of searches.entries()) {
    const name = search.replace(/\.$/, '');
    if (search !== '.') out.push(...each(`${at}.searches[${i}]`, name, searchErrors(name)));
  }
  for (const [i, { name }] of parts(config, 'options').entries()) {
    if (text(name) === '') out.push(causes.required(`${at}.options[${i}]`, 'must not be empty'));
  }
  return out;
}

/** A pod on the node's network has the node's ports; in a template a port may be left open. */
function hostNetworkErrors(spec: JsonObject, at: string, isPod: boolean): StatusCause[] {
  if (spec.hostNetwork !== true) return [];
  return parts(spec, 'containers').flatMap((container, i) =>
    parts(container, 'ports').flatMap((port, j) => {
      const [host, own] = [integer(port.hostPort), integer(port.containerPort)];
      if (host === own || (!isPod && host === 0)) return [];
      const why = 'must match `containerPort` when `hostNetwork` is true';
      return [causes.invalid(`${at}.containers[${i}].ports[${j}].hostPort`, host, why)];
    }),
  );
}

const HOST_SPACES: readonly [string, string][] = [
  ['hostNetwork', 'hostNetwork'],
  ['hostPID', 'HostPID'],
  ['hostIPC', 'HostIPC'],
];

function userErrors(spec: JsonObject, at: string): StatusCause[] {
  if (spec.hostUsers !== false) return [];
  const mayShareNetwork = isOn('UserNamespacesHostNetworkSupport');
  const spaces = HOST_SPACES.filter(([key]) => spec[key] === true && !(key === 'hostNetwork' && mayShareNetwork)).map(
    ([, shown]) => `${at}.${shown}`,
  );
  const devices = containersOf(spec, at).filter(([container]) => parts(container, 'volumeDevices').length > 0);
  return [...spaces, ...devices.map(([, here]) => `${here}.volumeDevices`)].map((field) =>
    causes.forbidden(field, 'when `hostUsers` is false'),
  );
}

function hostnameErrors(spec: JsonObject, path: string): StatusCause[] {
  if (!has(spec, 'hostnameOverride')) return [];
  const at = `${path}.hostnameOverride`;
  const name = text(spec.hostnameOverride);
  const out: StatusCause[] = [];
  if (spec.setHostnameAsFQDN === true) {
    out.push(causes.forbidden(at, 'may not be specified when setHostnameAsFQDN is true'));
  }
  if (spec.hostNetwork === true) out.push(causes.forbidden(at, 'may not be specified when hostNetwork is true'));
  if (name.length > MAX_HOSTNAME) out.push(causes.tooLong(at, MAX_HOSTNAME));
  return [...out, ...each(at, name, dnsSubdomainErrors(name))];
}

function aliasErrors(spec: JsonObject, at: string): StatusCause[] {
  return parts(spec, 'hostAliases').flatMap((alias, i) => {
    const here = `${at}.hostAliases[${i}]`;
    const ip = text(alias.ip);
    return [
      ...each(`${here}.ip`, ip, addressErrors(ip)),
      ...texts(alias, 'hostnames').flatMap((name, j) =>
        each(`${here}.hostnames[${j}]`, name, dnsSubdomainErrors(name)),
      ),
    ];
  });
}

function deadlineErrors({ activeDeadlineSeconds: seconds }: JsonObject, at: string): StatusCause[] {
  if (!isNumeric(seconds) || (seconds >= 1 && seconds <= MAX_INT32)) return [];
  return [causes.invalid(`${at}.activeDeadlineSeconds`, seconds, `must be between 1 and ${MAX_INT32}, inclusive`)];
}

function classErrors(spec: JsonObject, at: string): StatusCause[] {
  const out = nameErrors(spec, [['priorityClassName', dnsSubdomainErrors]], at);
  out.push(...optionalText(spec, 'runtimeClassName', at, dnsSubdomainErrors));
  if (has(spec, 'preemptionPolicy')) {
    const policies = ['PreemptLowerPriority', 'Never'];
    if (spec.preemptionPolicy === '') out.push(causes.required(`${at}.preemptionPolicy`));
    else out.push(...oneOf(spec.preemptionPolicy, `${at}.preemptionPolicy`, policies, false));
  }
  if (has(spec, 'overhead')) {
    out.push(...resourceErrors({ limits: part(spec, 'overhead') }, `${at}.overhead`));
  }
  return out;
}

/** Variables come from files of volumes that are made for the pod. */
function fileVolumeErrors(spec: JsonObject, at: string): StatusCause[] {
  const volumes = new Map(parts(spec, 'volumes').map((volume) => [text(volume.name), volume]));
  return containersOf(spec, at).flatMap(([container, here]) =>
    parts(container, 'env').flatMap((env, i) => {
      const from = part(env, 'valueFrom');
      if (!has(from, 'fileKeyRef')) return [];
      const name = text(part(from, 'fileKeyRef').volumeName);
      const field = `${here}.env[${i}].valueFrom.fileKeyRef.volumeName`;
      const volume = volumes.get(name);
      if (volume === undefined) return [causes.notFound(field, name)];
      return has(volume, 'emptyDir') ? [] : [causes.invalid(field, name, 'referenced volume must be of type emptyDir')];
    }),
  );
}

/** What the validation of a pod's spec depends on beside it. */
export interface PodContext {
  /** Metadata of the pod; templates have none that count. */
  metadata?: ObjectMeta;
  /** The spec before this change. */
  old?: JsonObject;
}

/** Causes in a pod spec at a path. */
export function validatePodSpec(spec: JsonObject, at: string, context: PodContext = {}): StatusCause[] {
  const pod = context.metadata?.name ?? '';
  const [volumes, volumeErrors] = podVolumes(spec, at, pod);
  return [
    ...(has(spec, 'terminationGracePeriodSeconds') ? [] : [causes.required(`${at}.terminationGracePeriodSeconds`)]),
    ...volumeErrors,
    ...resourceClaimErrors(spec, at, context.metadata),
    ...containerErrors(spec, volumes, at),
    ...podResourceErrors(spec, at),
    ...hostNetworkErrors(spec, at, context.metadata !== undefined),
    ...oneOf(spec.restartPolicy, `${at}.restartPolicy`, RESTART_POLICIES, false),
    ...oneOf(spec.dnsPolicy, `${at}.dnsPolicy`, DNS_POLICIES, false),
    ...validateLabels(spec.nodeSelector, `${at}.nodeSelector`),
    ...podSecurityErrors(spec, at, context.old),
    ...affinityErrors(spec, at),
    ...dnsErrors(spec, at),
    ...gateErrors(spec, at),
    ...spreadErrors(spec, at),
    ...hostProcessErrors(spec, at),
    ...userErrors(spec, at),
    ...hostnameErrors(spec, at),
    ...nameErrors(spec, NAMES, at),
    ...deadlineErrors(spec, at),
    ...nameErrors(spec, HOST_NAMES, at),
    ...tolerationErrors(parts(spec, 'tolerations'), `${at}.tolerations`),
    ...aliasErrors(spec, at),
    ...classErrors(spec, at),
    ...systemErrors(spec, at),
    ...fileVolumeErrors(spec, at),
  ];
}
