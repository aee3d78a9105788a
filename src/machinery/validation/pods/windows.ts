import { isOn } from '../../api/features.ts';
import { at } from '../../api/fields.ts';
import type { JsonObject, JsonValue } from '../../api/object.ts';
import { each, has, part, pointer, text } from '../../meta/checks.ts';
import { dnsSubdomainErrors } from '../../meta/names.ts';
import { causes, type StatusCause } from '../../status/status.ts';
import { containersOf } from './visit.ts';

const MAX_SPEC_KIB = 64;
const MAX_DOMAIN = 256;
const MAX_USER = 104;
// biome-ignore lint/suspicious/noControlCharactersInRegex: control characters are what is rejected
const CONTROL = /[\u0000-\u001f\u007f]/;
const NET_BIOS = /^[^\\/:*?"<>|.][^\\/:*?"<>|]{0,14}$/;
const DNS_LABEL = '[a-zA-Z0-9](?:[a-zA-Z0-9-]{0,61}[a-zA-Z0-9])?';
const DNS = new RegExp(`^${DNS_LABEL}(?:\\.${DNS_LABEL})*$`);
const FORBIDDEN = '"/\\:;|=,+*?<>@[]';

/** What is wrong with `DOMAIN\user` or `user`. */
function userNameErrors(name: string): string[] {
  if (name === '') return ['runAsUserName cannot be an empty string'];
  if (CONTROL.test(name)) return ['runAsUserName cannot contain control characters'];
  const segments = name.split('\\');
  if (segments.length > 2) return ['runAsUserName cannot contain more than one backslash'];
  const user = segments.at(-1)!;
  const domain = segments.length === 2 ? segments[0]! : undefined;
  const messages: [boolean, string][] = [
    [(domain ?? '').length >= MAX_DOMAIN, `runAsUserName's Domain length must be under ${MAX_DOMAIN} characters`],
    [
      domain !== undefined && !NET_BIOS.test(domain) && !DNS.test(domain),
      "runAsUserName's Domain doesn't match the NetBios nor the DNS format",
    ],
    [user === '', "runAsUserName's User cannot be empty"],
    [user.length > MAX_USER, `runAsUserName's User length must not be longer than ${MAX_USER} characters`],
    [/^[. ]+$/.test(user), "runAsUserName's User cannot contain only periods or spaces"],
    [
      [...user].some((character) => FORBIDDEN.includes(character)),
      `runAsUserName's User cannot contain the following characters: ${FORBIDDEN}`,
    ],
  ];
  return messages.filter(([found]) => found).map(([, why]) => why);
}

function credentialErrors(spec: string): string[] {
  if (spec === '') return ['gmsaCredentialSpec cannot be an empty string'];
  const size = Buffer.byteLength(spec);
  return size > MAX_SPEC_KIB * 1024 ? [`gmsaCredentialSpec size must be under ${MAX_SPEC_KIB} KiB`] : [];
}

const OPTIONS: readonly [string, (value: string) => string[]][] = [
  ['gmsaCredentialSpecName', dnsSubdomainErrors],
  ['gmsaCredentialSpec', credentialErrors],
  ['runAsUserName', userNameErrors],
];

/** Causes in the options for Windows of a security context at a path. */
export function windowsOptionErrors(context: JsonObject, path: string): StatusCause[] {
  const options = part(context, 'windowsOptions');
  return OPTIONS.filter(([key]) => has(options, key)).flatMap(([key, errors]) =>
    each(`${path}.windowsOptions.${key}`, pointer(options[key]!), errors(text(options[key]))),
  );
}

const isHostProcess = (owner: JsonObject) => part(part(owner, 'securityContext'), 'windowsOptions').hostProcess;

/** Causes where some containers of a pod, whose spec is at a path, are processes of their host: all must be so then. */
export function hostProcessErrors(spec: JsonObject, path: string): StatusCause[] {
  const whole = isHostProcess(spec);
  const containers = containersOf(spec, path);
  const out: StatusCause[] = [];
  let found = 0;
  for (const [container, here] of containers) {
    const own = isHostProcess(container);
    if (typeof whole === 'boolean' && typeof own === 'boolean' && whole !== own) {
      const why = `pod hostProcess value must be identical if both are specified, was ${whole}`;
      out.push(causes.invalid(`${here}.securityContext.windowsOptions.hostProcess`, own, why));
    }
    if (own ?? whole) found++;
  }
  if (found === 0) return out;
  if (found < containers.length) {
    const why = 'If pod contains any hostProcess containers then all containers must be HostProcess containers';
    out.push(causes.invalid(path, '', why));
  }
  if (spec.hostNetwork !== true) {
    const why = 'hostNetwork must be true if pod contains any hostProcess containers';
    out.push(causes.invalid(`${path}.hostNetwork`, false, why));
  }
  return out;
}

/** Settings of a pod that Windows has not, in the order in which upstream looks. */
const POD_SETTINGS = [
  ...['securityContext.appArmorProfile', 'securityContext.seLinuxOptions', 'hostUsers', 'hostPID', 'hostIPC'],
  ...['securityContext.seccompProfile', 'securityContext.fsGroup', 'securityContext.fsGroupChangePolicy'],
  ...['securityContext.sysctls', 'shareProcessNamespace', 'securityContext.runAsUser', 'securityContext.runAsGroup'],
  ...['securityContext.supplementalGroups', 'securityContext.supplementalGroupsPolicy'],
  'securityContext.seLinuxChangePolicy',
];
const isInContext = (key: string): boolean => key.startsWith('securityContext.');
const contextFirst = (keys: readonly string[]) => [
  ...keys.filter(isInContext),
  ...keys.filter((key) => !isInContext(key)),
];
const CONTAINER_SETTINGS = [
  ...['appArmorProfile', 'seLinuxOptions', 'seccompProfile', 'capabilities', 'readOnlyRootFilesystem', 'privileged'],
  ...['allowPrivilegeEscalation', 'procMount', 'runAsUser', 'runAsGroup'],
];

/** Whether a value says anything: what is off or empty does not. */
const isSet = (value: JsonValue | undefined, key: string): boolean => {
  if (/host(PID|IPC)$/.test(key)) return value === true;
  if (key.endsWith('sysctls')) return Array.isArray(value) && value.length > 0;
  return value !== undefined && value !== null;
};

const errorsOf = (owner: JsonObject, keys: readonly string[], path: string) =>
  keys
    .filter((key) => isSet(at(owner, ...key.split('.')), key))
    .map((key) => causes.forbidden(`${path}.${key}`, 'cannot be set for a windows pod'));

const windowsErrors = (spec: JsonObject, path: string): StatusCause[] => [
  ...errorsOf(spec, isOn('HostNamespacesInPodSpec') ? contextFirst(POD_SETTINGS) : POD_SETTINGS, path),
  ...containersOf(spec, path).flatMap(([container, here]) =>
    errorsOf(part(container, 'securityContext'), CONTAINER_SETTINGS, `${here}.securityContext`),
  ),
];

function linuxErrors(spec: JsonObject, path: string): StatusCause[] {
  return [[spec, path] as const, ...containersOf(spec, path)]
    .filter(([owner]) => has(part(owner, 'securityContext'), 'windowsOptions'))
    .map(([, here]) =>
      causes.forbidden(`${here}.securityContext.windowsOptions`, 'windows options cannot be set for a linux pod'),
    );
}

/** Causes in the operating system of a pod, whose spec is at a path, and in settings that this system has not. */
export function systemErrors(spec: JsonObject, path: string): StatusCause[] {
  if (!has(spec, 'os')) return [];
  const name = text(part(spec, 'os').name);
  if (name === '') return [causes.required(`${path}.os.name`)];
  if (name === 'linux') return linuxErrors(spec, path);
  return name === 'windows'
    ? windowsErrors(spec, path)
    : [causes.notSupported(`${path}.os`, name, ['linux', 'windows'])];
}
