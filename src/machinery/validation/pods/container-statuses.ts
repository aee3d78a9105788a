import { utf8Length } from '../../../util/go-strings.ts';
import { isOn } from '../../api/features.ts';
import type { JsonObject, JsonValue } from '../../api/object.ts';
import { compareQuantities } from '../../api/quantity.ts';
import { byName, has, integer, oneOf, part, parts, text } from '../../meta/checks.ts';
import { causes, type StatusCause } from '../../status/status.ts';
import { idErrors } from './security.ts';

const HEALTH = ['Healthy', 'Unhealthy', 'Unknown'];
const MAX_MESSAGE = 1024;
const MAX_UINT32 = 2 ** 32 - 1;

const exitCodeOf = (status: JsonObject): number | undefined => {
  const state = part(status, 'state');
  return has(state, 'terminated') ? integer(part(state, 'terminated').exitCode) : undefined;
};

function restarts(policy: JsonValue | undefined, exitCode: number): boolean {
  return policy === 'Always' || (policy === 'OnFailure' && exitCode !== 0);
}

/** Whether a container is started again after it ended with this code. */
function mayRestart(container: JsonObject, spec: JsonObject, exitCode: number): boolean {
  const rule = parts(container, 'restartPolicyRules').find((one) => {
    const { operator, values } = part(one, 'exitCodes');
    const listed = Array.isArray(values) && values.includes(exitCode);
    return operator === 'In' ? listed : operator === 'NotIn' && !listed;
  });
  return rule !== undefined || restarts(container.restartPolicy ?? spec.restartPolicy, exitCode);
}

export const restartsAll = (spec: JsonObject): boolean =>
  [...parts(spec, 'containers'), ...parts(spec, 'initContainers')].some((container) =>
    parts(container, 'restartPolicyRules').some(({ action }) => action === 'RestartAllContainers'),
  );

/** Lists of statuses, and the containers that they are about: ephemeral ones never start again. */
const LISTS: readonly [statuses: string, containers: string | undefined][] = [
  ['containerStatuses', 'containers'],
  ['initContainerStatuses', 'initContainers'],
  ['ephemeralContainerStatuses', undefined],
];

/** Causes where containers that have ended for good go on; `spec` is that of the pod before. */
export function transitionErrors(status: JsonObject, old: JsonObject, spec: JsonObject): StatusCause[] {
  return LISTS.flatMap(([list, containers]) => {
    if (containers !== undefined && restartsAll(spec)) return [];
    const [now, declared] = [byName(parts(status, list)), byName(parts(spec, containers ?? ''))];
    return parts(old, list).flatMap((before, i) => {
      const exitCode = exitCodeOf(before);
      const after = now.get(before.name);
      if (exitCode === undefined || after === undefined || exitCodeOf(after) !== undefined) return [];
      const container = declared.get(before.name);
      if (container !== undefined && mayRestart(container, spec, exitCode)) return [];
      return [causes.forbidden(`status.${list}[${i}].state`, 'may not be transitioned to non-terminated state')];
    });
  });
}

function groupErrors(user: JsonObject, at: string): StatusCause[] {
  const groups = Array.isArray(user.supplementalGroups) ? user.supplementalGroups : [];
  const listed = Object.fromEntries(groups.map((id, i) => [`supplementalGroups[${i}]`, id]));
  return [
    ...idErrors(user, ['uid'], at, isOn('ContainerStatusFullUidRange') ? MAX_UINT32 : undefined),
    ...idErrors(user, ['gid'], at),
    ...idErrors(listed, Object.keys(listed), at),
  ];
}

/** Causes in the users that containers run as. */
export function userErrors(status: JsonObject, spec: JsonObject): StatusCause[] {
  const isWindows = part(spec, 'os').name === 'windows';
  return LISTS.flatMap(([list]) =>
    parts(status, list).flatMap((container, i) => {
      const user = part(container, 'user');
      const at = `status.${list}[${i}].user.linux`;
      if (!has(user, 'linux')) return [];
      return isWindows
        ? [causes.forbidden(at, 'cannot be set for a windows pod')]
        : groupErrors(part(user, 'linux'), at);
    }),
  );
}

const claimRule = (): string =>
  isOn('ExtendedResourceClaimHealth')
    ? "must match one of the container's resource claims as 'claim:<claimName>/<requestName>' when container.resources.claims[*].request is set or 'claim:<claimName>' when it is empty"
    : "must match one of the container's resource claims in a format 'claim:<claimName>/<request>' or 'claim:<claimName>' if request is empty";

const claimName = (name: JsonValue | undefined, request: JsonValue | undefined): string =>
  `claim:${text(name)}${text(request) === '' ? '' : `/${text(request)}`}`;

/** For each container, the names under which its status may report claims. */
function claimNames(
  containers: ReadonlyMap<JsonValue | undefined, JsonObject>,
  status: JsonObject,
): Map<JsonValue | undefined, Set<string>> {
  const names = new Map(
    [...containers].map(([key, container]) => {
      const claims = parts(part(container, 'resources'), 'claims');
      return [key, new Set(claims.map(({ name, request }) => claimName(name, request)))];
    }),
  );
  const extended = part(status, 'extendedResourceClaimStatus');
  if (!isOn('ExtendedResourceClaimHealth') || !extended.resourceClaimName) return names;
  for (const { containerName, resourceName, requestName } of parts(extended, 'requestMappings')) {
    const requests = part(part(containers.get(containerName) ?? {}, 'resources'), 'requests');
    const amount = text(requests[text(resourceName)]);
    if (requestName && amount !== '' && compareQuantities(amount, '0') !== 0)
      names.get(containerName)?.add(claimName(extended.resourceClaimName, requestName));
  }
  return names;
}

/** A cause where a container has something that it did not ask for. */
function allocationErrors(
  name: string,
  container: JsonObject | undefined,
  claims: ReadonlySet<string> | undefined,
  at: string,
): StatusCause[] {
  if (container === undefined) return [];
  const resources = part(container, 'resources');
  if (!name.startsWith('claim:')) {
    if (Object.hasOwn(part(resources, 'requests'), name)) return [];
    return [causes.invalid(at, name, "must match one of the container's resource requests")];
  }
  return claims?.has(name) ? [] : [causes.invalid(at, name, claimRule())];
}

function healthErrors(devices: readonly JsonObject[], path: string): StatusCause[] {
  const seen = new Set<string>();
  return devices.flatMap((device, i) => {
    const at = `${path}.resources[${i}]`;
    const [id, message] = [text(device.resourceID), text(device.message)];
    const out = oneOf(device.health, `${at}.health`, HEALTH);
    if (has(device, 'message')) {
      if (message === '') out.push(causes.required(`${at}.message`, 'must be non-empty if specified'));
      else if (utf8Length(message) > MAX_MESSAGE) out.push(causes.tooLong(`${at}.message`, MAX_MESSAGE));
    }
    if (seen.has(id)) out.push(causes.duplicate(`${at}.resourceID`, id));
    seen.add(id);
    return out;
  });
}

/** Causes in the health of the devices that containers have. */
export function allocatedErrors(status: JsonObject, spec: JsonObject): StatusCause[] {
  return LISTS.flatMap(([list, containers]) => {
    const declared = byName(parts(spec, containers ?? ''));
    const claims = claimNames(declared, status);
    return parts(status, list).flatMap((container, i) => {
      const at = `status.${list}[${i}].allocatedResourcesStatus`;
      const allocated = parts(container, 'allocatedResourcesStatus');
      if (containers === undefined) {
        return allocated.length === 0 ? [] : [causes.forbidden(at, 'must not be specified in container status')];
      }
      const own = declared.get(container.name);
      return allocated.flatMap((resource, j) => [
        ...allocationErrors(text(resource.name), own, claims.get(container.name), `${at}[${j}].name`),
        ...healthErrors(parts(resource, 'resources'), `${at}[${j}]`),
      ]);
    });
  });
}
