/** What an engine says of itself, and whether nodes can run on it. */
import { existsSync, readFileSync } from 'node:fs';
import { at, text, texts } from '../../machinery/api/fields.ts';
import { isObject, type JsonObject, type JsonValue } from '../../machinery/api/object.ts';

/** A field that the engine does not report is undefined, and is no reason to refuse it. */
export interface EngineInfo {
  /** Also behind the command `docker`. */
  isPodman: boolean;
  version?: string | undefined;
  os?: string | undefined;
  kernel?: string | undefined;
  /** As Go names it. */
  architecture?: string | undefined;
  isRootless?: boolean;
  /** Docker's `userns-remap`. */
  remapsUsers?: boolean;
  isDesktop?: boolean;
  cgroupVersion?: number | undefined;
  /** Of those that a kubelet needs. */
  missingControllers?: string[];
  memoryBytes?: number | undefined;
}

const ARCHITECTURES: ReadonlyMap<string, string> = new Map([
  ['x86_64', 'amd64'],
  ['aarch64', 'arm64'],
]);
const CONTROLLERS = ['cpu', 'memory', 'pids'];
/** The first releases with `--cgroupns`, and with `rm --time`. */
const OLDEST = { docker: '20.10', podman: '4.0' };
/** The first with cgroup namespaces. On an older one Docker only warns, and the kubelet would manage the machine's cgroups. */
const OLDEST_KERNEL = '4.6';

const optional = (value: JsonValue | undefined): string | undefined => text(value) || undefined;
const positive = (value: JsonValue | undefined): number | undefined => Number(value) || undefined;

function fromDocker(info: JsonObject): EngineInfo {
  const options = texts(info.SecurityOptions).flatMap((option) => option.split(','));
  const limits: JsonObject = { cpu: info.CPUShares, memory: info.MemoryLimit, pids: info.PidsLimit };
  return {
    // Its service speaks Docker's API too.
    isPodman: info.BuildahVersion !== undefined,
    version: optional(info.ServerVersion),
    os: optional(info.OSType),
    kernel: optional(info.KernelVersion),
    architecture: ARCHITECTURES.get(text(info.Architecture)) ?? optional(info.Architecture),
    isRootless: options.includes('name=rootless'),
    remapsUsers: options.includes('name=userns'),
    isDesktop: info.OperatingSystem === 'Docker Desktop',
    cgroupVersion: positive(info.CgroupVersion),
    missingControllers: CONTROLLERS.filter((name) => info.CgroupDriver === 'none' || limits[name] === false),
    memoryBytes: positive(info.MemTotal),
  };
}

/** The controllers that this user's systemd can give a container. */
function delegatedControllers(): string[] {
  const uid = process.getuid?.();
  const path = `/sys/fs/cgroup/user.slice/user-${uid}.slice/user@${uid}.service/cgroup.controllers`;
  return existsSync(path) ? readFileSync(path, 'utf8').trim().split(' ') : [];
}

function fromPodman(host: JsonObject, version: JsonValue | undefined): EngineInfo {
  const { cgroupControllers, cgroupManager, serviceIsRemote } = host;
  const isRootless = at(host, 'security', 'rootless') === true;
  // Podman reports those of its caller's cgroup, where systemd enables only the ones that are in use.
  const delegated = cgroupManager === 'systemd' && !serviceIsRemote ? delegatedControllers() : [];
  const available = [...texts(cgroupControllers), ...delegated];
  const isReported = isRootless && cgroupControllers !== undefined;
  return {
    isPodman: true,
    version: optional(at(version, 'Version')),
    os: optional(host.os),
    kernel: optional(host.kernel),
    architecture: optional(host.arch),
    isRootless,
    cgroupVersion: positive(text(host.cgroupVersion).slice(1)),
    missingControllers: isReported ? CONTROLLERS.filter((name) => !available.includes(name)) : [],
    memoryBytes: positive(host.memTotal),
  };
}

/** `output`: of `info --format '{{json .}}'`. Its shape tells the engines apart, because `docker` may be Podman. */
export function parseEngineInfo(output: string): EngineInfo {
  let info: JsonValue;
  try {
    info = JSON.parse(output);
  } catch {
    info = null;
  }
  if (!isObject(info)) return { isPodman: false };
  return isObject(info.host) ? fromPodman(info.host, info.version) : fromDocker(info);
}

const DELEGATE =
  'As root, write the lines "[Service]" and "Delegate=cpu cpuset io memory pids" to /etc/systemd/system/user@.service.d/delegate.conf, run "systemctl daemon-reload", and log in again';

const isOlder = (version: string | undefined, oldest: string): boolean =>
  version !== undefined && version.localeCompare(oldest, 'en', { numeric: true }) < 0;

/** The cause and the remedy, to follow the engine's name. Undefined if it can run nodes. */
export function obstacleOf(info: EngineInfo): string | undefined {
  const { isPodman, version, os = 'linux', architecture = 'amd64', isRootless, missingControllers = [] } = info;
  const oldest = OLDEST[isPodman ? 'podman' : 'docker'];
  if (os !== 'linux') return `runs ${os} containers, and a node needs Linux. Switch it to Linux containers.`;
  if (architecture !== 'amd64' && architecture !== 'arm64')
    return `runs on ${architecture}, and nodes run only on amd64 and arm64. Use --simulated-nodes.`;
  if (isOlder(version, oldest)) return `has version ${version}, and nodes need ${oldest} or later. Upgrade it.`;
  if (isOlder(info.kernel, OLDEST_KERNEL))
    return `runs on Linux ${info.kernel}, and nodes need ${OLDEST_KERNEL} or later. Upgrade its machine.`;
  if (isRootless && info.cgroupVersion === 1)
    return 'is rootless on cgroup v1, where a kubelet cannot manage pods. Boot with systemd.unified_cgroup_hierarchy=1, or run the engine as root.';
  if (missingControllers.length === 0) return undefined;
  const missing = `lacks the cgroup controllers that a kubelet needs: ${missingControllers.join(', ')}.`;
  return isRootless
    ? `is rootless, and ${missing} It needs a systemd user session. ${DELEGATE}. Or run the engine as root.`
    : `${missing} Enable them on the kernel's command line, as with cgroup_enable=memory.`;
}
