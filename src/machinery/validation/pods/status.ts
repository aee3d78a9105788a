import { utf8Length } from '../../../util/go-strings.ts';
import { repeatedIndexes } from '../../../util/lists.ts';
import { isOn } from '../../api/features.ts';
import type { JsonObject, KubeObject } from '../../api/object.ts';
import {
  byName,
  each,
  has,
  integer,
  part,
  parts,
  pointer,
  requiredText,
  text,
  textsAt,
  unchanged,
} from '../../meta/checks.ts';
import { addressErrors } from '../../meta/cidr.ts';
import { isIPv4 } from '../../meta/ip.ts';
import { qualifiedNameErrors } from '../../meta/labels.ts';
import { dnsLabelErrors, dnsSubdomainErrors } from '../../meta/names.ts';
import { structure } from '../../meta/structures.ts';
import { causes, type StatusCause } from '../../status/status.ts';
import { podAnnotationChanges, podAnnotationErrors } from './annotations.ts';
import { allocatedErrors, transitionErrors, userErrors } from './container-statuses.ts';

const SYSTEM_CONDITIONS = ['PodScheduled', 'Ready', 'Initialized'];
const NOT_NEGATIVE = 'must be a non-negative integer';

function validateConditions(status: JsonObject): StatusCause[] {
  return parts(status, 'conditions').flatMap((condition, i) => {
    const at = `status.conditions[${i}]`;
    const observed = integer(condition.observedGeneration);
    const type = text(condition.type);
    const out = observed < 0 ? [causes.invalid(`${at}.observedGeneration`, observed, NOT_NEGATIVE)] : [];
    return SYSTEM_CONDITIONS.includes(type) ? out : [...out, ...each(`${at}.Type`, type, qualifiedNameErrors(type))];
  });
}

const MAX_IMAGE_REF = 256;

function imageVolumeErrors(status: JsonObject): StatusCause[] {
  if (!isOn('ImageVolumeWithDigest')) return [];
  return ['containerStatuses', 'initContainerStatuses', 'ephemeralContainerStatuses'].flatMap((list) =>
    parts(status, list).flatMap((container, i) =>
      parts(container, 'volumeMounts').flatMap((mount, j) => {
        const volume = part(mount, 'volumeStatus');
        if (!has(volume, 'image')) return [];
        const at = `status.${list}[${i}].volumeMounts[${j}].volumeStatus.imageVolumeStatus.imageRef`;
        const reference = text(part(volume, 'image').imageRef);
        if (reference === '') return [causes.required(at, 'imageRef must not be empty')];
        return utf8Length(reference) > MAX_IMAGE_REF ? [causes.tooLong(at, MAX_IMAGE_REF)] : [];
      }),
    ),
  );
}

function validateNomination(pod: KubeObject, old: KubeObject): StatusCause[] {
  const name = text(part(pod, 'status').nominatedNodeName);
  const at = 'status.nominatedNodeName';
  if (name === '' || name === text(part(old, 'status').nominatedNodeName)) return [];
  const out = each(at, name, dnsSubdomainErrors(name));
  if (text(part(old, 'spec').nodeName) === '' || !isOn('ClearingNominatedNodeNameAfterBinding')) return out;
  return [...out, causes.forbidden(at, 'may not be set on pods that are already bound to a node')];
}

/** Claims that were made for a pod are named after those that it asks for. */
function validateClaims(status: JsonObject, spec: JsonObject): StatusCause[] {
  const known = textsAt(parts(spec, 'resourceClaims'), 'name');
  const statuses = parts(status, 'resourceClaimStatuses');
  const names = statuses.map(({ name }) => text(name));
  const again = repeatedIndexes(names);
  return statuses.flatMap((claim, i) => {
    const at = `status.resourceClaimStatuses[${i}]`;
    const name = names[i]!;
    const made = text(claim.resourceClaimName);
    return [
      ...(known.has(name)
        ? []
        : [causes.invalid(`${at}.name`, name, 'must match the name of an entry in `spec.resourceClaims`')]),
      ...(again.has(i) ? [causes.duplicate(`${at}.name`, name)] : []),
      ...(has(claim, 'resourceClaimName')
        ? each(`${at}.resourceClaimName`, pointer(made), dnsSubdomainErrors(made))
        : []),
    ];
  });
}

const MAPPED = 'spec.initContainers.resources.requests or spec.containers.resources.requests';

/** The claim that stands for extended resources of a pod, and which request is for which container. */
function validateExtendedClaim(status: JsonObject, spec: JsonObject): StatusCause[] {
  if (!has(status, 'extendedResourceClaimStatus')) return [];
  const at = 'status.extendedResourceClaimStatus';
  const claim = part(status, 'extendedResourceClaimStatus');
  const containers = byName([...parts(spec, 'containers'), ...parts(spec, 'initContainers')]);
  const mappings = parts(claim, 'requestMappings');
  const out: StatusCause[] = [];
  if (mappings.length === 0)
    out.push(causes.required(`${at}.requestMappings`, 'at least one request mapping is required'));
  const seen = new Set<string>();
  for (const [i, mapping] of mappings.entries()) {
    const here = `${at}.requestMappings[${i}]`;
    const keys = ['containerName', 'resourceName', 'requestName'] as const;
    const [container, resource, request] = keys.map((key) => text(mapping[key])) as [string, string, string];
    const own = containers.get(container);
    if (own === undefined) {
      const why = 'must match the name of an entry in spec.initContainers.name or spec.containers.name';
      out.push(causes.invalid(`${here}.containerName`, container, why));
    } else if (!Object.hasOwn(part(part(own, 'resources'), 'requests'), resource)) {
      const why = `must match the extended resource name of an entry in ${MAPPED}`;
      out.push(causes.invalid(`${here}.resourceName`, resource, why));
    }
    out.push(...each(`${at}.requestName`, request, dnsLabelErrors(request)));
    const key = `${container} ${resource} ${request}`;
    if (seen.has(key)) out.push(...keys.map((name) => causes.duplicate(`${here}.${name}`, text(mapping[name]))));
    seen.add(key);
  }
  return [...out, ...requiredText(claim.resourceClaimName, `${at}.resourceClaimName`, dnsSubdomainErrors)];
}

/** Addresses that a pod had before are not checked again. */
function validateIPs(status: JsonObject, old: JsonObject, key: string): StatusCause[] {
  const at = `status.${key}`;
  const ips = parts(status, key).map(({ ip }) => text(ip));
  const before = textsAt(parts(old, key), 'ip');
  const out = ips.flatMap((ip, i) => (before.has(ip) ? [] : each(`${at}[${i}]`, ip, addressErrors(ip))));
  if (ips.length < 2) return out;
  const bad = ips.findIndex((ip) => addressErrors(ip).length > 0);
  if (bad >= 0) {
    out.push(causes.internal(at, `failed to check for dual stack with error:invalid IP[${bad}]: ${ips[bad]}`));
  }
  const dual = ips.some(isIPv4) && !ips.every(isIPv4);
  if (bad < 0 && dual && ips.length === 2) return out;
  return [
    ...out,
    causes.invalid(at, structure('PodIP', status[key]), 'may specify no more than one IP for each IP family'),
  ];
}

/** Defaulting makes `podIP` and `podIPs` agree, unless the first address is empty. */
function validatePodIP(status: JsonObject): StatusCause[] {
  if (!isOn('PodIPConsistency') || text(status.podIP) !== '' || parts(status, 'podIPs').length === 0) return [];
  const why = 'podIP and podIPs must either both be set or both be unset';
  return [causes.invalid('status.podIPs', structure('PodIP', status.podIPs), why)];
}

function validateHostIP(status: JsonObject): StatusCause[] {
  const [first] = parts(status, 'hostIPs');
  if (first === undefined || text(first.ip) === text(status.hostIP)) return [];
  return [causes.invalid('status.hostIPs[0].ip', text(first.ip), 'must be equal to `hostIP`')];
}

/** Causes in the changed status of a pod. */
export function validatePodStatus(pod: KubeObject, old: KubeObject): StatusCause[] {
  const [status, before] = [part(pod, 'status'), part(old, 'status')];
  const out = [
    ...podAnnotationChanges(pod.metadata, old.metadata, 'metadata.annotations'),
    ...podAnnotationErrors(pod.metadata, part(pod, 'spec'), 'metadata.annotations'),
    ...validateConditions(status),
    ...validateNomination(pod, old),
  ];
  const observed = integer(status.observedGeneration);
  if (observed < 0) out.push(causes.invalid('status.observedGeneration', observed, NOT_NEGATIVE));
  const spec = part(pod, 'spec');
  return [
    ...out,
    ...unchanged(text(status.qosClass), text(before.qosClass), 'status.qosClass'),
    ...transitionErrors(status, before, part(old, 'spec')),
    ...validateClaims(status, spec),
    ...validateExtendedClaim(status, spec),
    ...validateIPs(status, before, 'podIPs'),
    ...validatePodIP(status),
    ...validateHostIP(status),
    ...validateIPs(status, before, 'hostIPs'),
    ...userErrors(status, spec),
    ...allocatedErrors(status, spec),
    ...imageVolumeErrors(status),
  ];
}
