import { isNumeric } from '../../../util/go-numbers.ts';
import { isOn } from '../../api/features.ts';
import type { JsonObject } from '../../api/object.ts';
import { has, oneOf, part, parts, text } from '../../meta/checks.ts';
import { structure } from '../../meta/structures.ts';
import { causes, type StatusCause } from '../../status/status.ts';
import { descendingPathErrors } from '../shared/paths.ts';
import { isExempt } from './exemptions.ts';
import { windowsOptionErrors } from './windows.ts';

const MAX_ID = 2147483647;
const MAX_PROFILE = 4095;
const MAX_SYSCTL = 253;
const SYSCTL = '^([a-z0-9]([-_a-z0-9]*[a-z0-9])?[\\./])*[a-z0-9]([-_a-z0-9]*[a-z0-9])?$';
const sysctlPattern = new RegExp(SYSCTL);
const PROFILES = ['Localhost', 'RuntimeDefault', 'Unconfined'];

/** Choices of a pod's security context, sorted. */
const POD_CHOICES: readonly [string, readonly string[]][] = [['fsGroupChangePolicy', ['Always', 'OnRootMismatch']]];
const LATER_CHOICES: readonly [string, readonly string[]][] = [['supplementalGroupsPolicy', ['Merge', 'Strict']]];
/** A pod that has a policy may change it to one that is not for all yet. */
const labelChoices = (old: JsonObject): typeof POD_CHOICES => {
  const free = has(part(old, 'securityContext'), 'seLinuxChangePolicy') || isOn('SELinuxMount');
  return [['seLinuxChangePolicy', free ? ['MountOption', 'Recursive'] : ['Recursive']]];
};

/** Causes in the ids of users and groups at these keys. */
export function idErrors(context: JsonObject, keys: readonly string[], at: string, max = MAX_ID): StatusCause[] {
  return keys.flatMap((key) => {
    const id = context[key];
    if (!isNumeric(id) || (id >= 0 && id <= max)) return [];
    return [causes.invalid(`${at}.${key}`, id, `must be between 0 and ${max}, inclusive`)];
  });
}

function seccompErrors(context: JsonObject, path: string): StatusCause[] {
  if (!has(context, 'seccompProfile')) return [];
  const at = `${path}.seccompProfile`;
  const profile = part(context, 'seccompProfile');
  const { type, localhostProfile: file } = profile;
  const here = `${at}.localhostProfile`;
  const out: StatusCause[] = [];
  if (text(type) === '') out.push(causes.required(`${at}.type`, 'type is required when seccompProfile is set'));
  else out.push(...oneOf(type, `${at}.type`, PROFILES, false));
  if (type !== 'Localhost') {
    if (file === undefined) return out;
    return [
      ...out,
      causes.invalid(here, structure('SeccompProfile', profile), 'can only be set when seccomp type is Localhost'),
    ];
  }
  if (file === undefined) return [...out, causes.required(here, 'must be set when seccomp type is Localhost')];
  return [...out, ...descendingPathErrors(text(file), here)];
}

function appArmorErrors(context: JsonObject, path: string): StatusCause[] {
  if (!has(context, 'appArmorProfile')) return [];
  const at = `${path}.appArmorProfile`;
  const { type, localhostProfile: file } = part(context, 'appArmorProfile');
  const here = `${at}.localhostProfile`;
  if (text(type) === '') return [causes.required(`${at}.type`, 'type is required when appArmorProfile is set')];
  if (!PROFILES.includes(text(type))) return [causes.notSupported(`${at}.type`, type, PROFILES)];
  if (type !== 'Localhost') {
    if (file === undefined) return [];
    return [causes.invalid(here, file, 'can only be set when AppArmor type is Localhost')];
  }
  const name = text(file);
  if (name !== name.trim()) return [causes.invalid(here, name, 'must not be padded with whitespace')];
  if (name === '') return [causes.required(here, 'must be set when AppArmor type is Localhost')];
  return name.length > MAX_PROFILE ? [causes.tooLong(here, MAX_PROFILE)] : [];
}

function escalationErrors(context: JsonObject, at: string): StatusCause[] {
  if (context.allowPrivilegeEscalation !== false) return [];
  const out: StatusCause[] = [];
  const clash = (other: string) => `cannot set \`allowPrivilegeEscalation\` to false and ${other}`;
  if (context.privileged === true)
    out.push(causes.invalid(at, structure('SecurityContext', context), clash('`privileged` to true')));
  const added = part(context, 'capabilities').add;
  if (Array.isArray(added) && added.includes('CAP_SYS_ADMIN') && !isExempt('sysAdminWithoutEscalation')) {
    out.push(causes.invalid(at, structure('SecurityContext', context), clash('`capabilities.Add` CAP_SYS_ADMIN')));
  }
  return out;
}

/** Causes in the security context of a container at a path, in a pod with this spec. */
export function containerSecurityErrors(container: JsonObject, pod: JsonObject, path: string): StatusCause[] {
  if (!has(container, 'securityContext')) return [];
  const context = part(container, 'securityContext');
  const at = `${path}.securityContext`;
  const out = idErrors(context, ['runAsUser', 'runAsGroup'], at);
  if (has(context, 'procMount')) {
    out.push(...oneOf(context.procMount, `${at}.procMount`, ['Default', 'Unmasked'], false));
    if (context.procMount === 'Unmasked' && pod.hostUsers !== false) {
      out.push(causes.invalid(`${at}.procMount`, 'Unmasked', '`hostUsers` must be false to use `Unmasked`'));
    }
  }
  return [
    ...out,
    ...seccompErrors(context, at),
    ...escalationErrors(context, at),
    ...windowsOptionErrors(context, at),
    ...appArmorErrors(context, at),
  ];
}

function sysctlErrors(context: JsonObject, pod: JsonObject, path: string): StatusCause[] {
  const seen = new Set<string>();
  return parts(context, 'sysctls').flatMap((sysctl, i) => {
    const name = text(sysctl.name);
    const at = `${path}.sysctls[${i}].name`;
    const out: StatusCause[] = [];
    if (name === '') out.push(causes.required(at));
    else if (name.length > MAX_SYSCTL || !sysctlPattern.test(name)) {
      out.push(causes.invalid(at, name, `must have at most ${MAX_SYSCTL} characters and match regex ${SYSCTL}`));
    } else if (seen.has(name)) out.push(causes.duplicate(at, name));
    seen.add(name);
    const dotted = name.slice(0, MAX_SYSCTL).replaceAll('/', '.');
    if (pod.hostNetwork === true && dotted.startsWith('net.')) {
      out.push(causes.invalid(at, name, "may not be specified when 'hostNetwork' is true"));
    }
    if (
      pod.hostIPC === true &&
      /^(kernel\.(shmall|shmmax|shmmni|shm_rmid_forced|msgmax|msgmnb|msgmni|sem)$|fs\.mqueue\.)/.test(dotted)
    ) {
      out.push(causes.invalid(at, name, "may not be specified when 'hostIPC' is true"));
    }
    return out;
  });
}

const choiceErrors = (context: JsonObject, choices: typeof POD_CHOICES, at: string) =>
  choices.flatMap(([key, known]) => (has(context, key) ? oneOf(context[key], `${at}.${key}`, known) : []));

function sharedProcessErrors(pod: JsonObject, path: string): StatusCause[] {
  if (pod.hostPID !== true || pod.shareProcessNamespace !== true) return [];
  const why = 'ShareProcessNamespace and HostPID cannot both be enabled';
  return [causes.invalid(`${path}.shareProcessNamespace`, true, why)];
}

/** Causes in the security context of a pod, whose spec is at a path; `old` is the spec before a change. */
export function podSecurityErrors(pod: JsonObject, path: string, old: JsonObject = {}): StatusCause[] {
  const context = part(pod, 'securityContext');
  const at = `${path}.securityContext`;
  const groups = Array.isArray(context.supplementalGroups) ? context.supplementalGroups : [];
  const out = [
    ...idErrors(context, ['fsGroup', 'runAsUser', 'runAsGroup'], at),
    ...groups.flatMap((id, i) => {
      const key = `supplementalGroups[${i}]`;
      return idErrors({ [key]: id }, [key], at);
    }),
  ];
  const isInSpec = isOn('HostNamespacesInPodSpec');
  return [
    ...out,
    ...(isInSpec ? [] : sharedProcessErrors(pod, at)),
    ...sysctlErrors(context, pod, at),
    ...choiceErrors(context, POD_CHOICES, at),
    ...seccompErrors(context, at),
    ...windowsOptionErrors(context, at),
    ...appArmorErrors(context, at),
    ...choiceErrors(context, LATER_CHOICES, at),
    ...choiceErrors(context, labelChoices(old), at),
    ...(isInSpec ? sharedProcessErrors(pod, path) : []),
  ];
}
