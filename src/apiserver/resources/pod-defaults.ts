/** Defaults of pods and pod templates that depend on more than one field. */

import { objects } from '../../machinery/api/fields.ts';
import type { JsonObject, JsonValue } from '../../machinery/api/object.ts';
import { isObject } from '../../machinery/api/object.ts';
import { parseImageName } from '../../machinery/meta/image-name.ts';

/** Sets a field that is absent or null. */
export function fill(target: JsonObject, field: string, value: JsonValue): void {
  target[field] ??= value;
}

/**
 * Volumes without a source are empty directories; images without a tag, or tagged latest, are always pulled; the old
 * name of the service account follows the new one.
 */
export function defaultPodSpec(spec: JsonObject): void {
  const account = spec.serviceAccountName ?? spec.serviceAccount;
  if (account !== undefined) {
    spec.serviceAccountName = account;
    spec.serviceAccount = account;
  }
  for (const volume of objects(spec.volumes)) {
    if (!Object.keys(volume).some((key) => key !== 'name')) volume.emptyDir = {};
    if (isObject(volume.image)) fill(volume.image, 'pullPolicy', pullPolicy(volume.image.reference));
  }
  for (const container of containersOf(spec)) fill(container, 'imagePullPolicy', pullPolicy(container.image));
}

/** What only a pod gets, not a template: requests from limits, host ports, service links. */
export function defaultPod(spec: JsonObject): void {
  const containers = [...objects(spec.containers), ...objects(spec.initContainers)];
  for (const container of containers) defaultRequests(container);
  fill(spec, 'enableServiceLinks', true);
  if (Number(spec.terminationGracePeriodSeconds ?? 0) < 0) spec.terminationGracePeriodSeconds = 1;
  if (spec.hostNetwork !== true) return;
  for (const container of containers) {
    for (const port of objects(container.ports))
      if (port.containerPort !== undefined) fill(port, 'hostPort', port.containerPort);
  }
}

/** The list of addresses follows the single one, and the other way round. */
export function defaultPodStatus(status: JsonObject): void {
  const [first] = objects(status.podIPs);
  if (status.podIP !== undefined && status.podIP !== first?.ip) status.podIPs = [{ ip: status.podIP }];
  else if (first?.ip !== undefined) status.podIP = first.ip;
}

/** A reference that does not parse counts as tagged: it is validation's business. */
function pullPolicy(image: JsonValue | undefined): string {
  const parsed = parseImageName(typeof image === 'string' ? image : '');
  if ('error' in parsed) return 'IfNotPresent';
  const { tag, digest } = parsed;
  return tag === 'latest' || (tag === undefined && digest === undefined) ? 'Always' : 'IfNotPresent';
}

function containersOf(spec: JsonObject): JsonObject[] {
  return [...objects(spec.containers), ...objects(spec.initContainers), ...objects(spec.ephemeralContainers)];
}

function defaultRequests(container: JsonObject): void {
  const resources = container.resources;
  if (!isObject(resources) || !isObject(resources.limits)) return;
  resources.requests = { ...resources.limits, ...(isObject(resources.requests) ? resources.requests : {}) };
}
