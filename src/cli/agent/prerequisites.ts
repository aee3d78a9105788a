/** What a machine lacks to be a node, and the commands that supply it on Debian. */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { delimiter, join, resolve } from 'node:path';
import { IP_FORWARDING_FILE } from '../../local/platform/files.ts';
import { UsageError } from '../../local/usage.ts';
import { DEFAULT_RELEASE, PATCH_VERSIONS } from '../../machinery/api/releases.ts';
import { shellWord } from '../../util/shell.ts';
import { say } from '../shared/output.ts';
import { CNI_CONFIG_DIR, foreignConfigs } from './cni-config.ts';
import type { AgentFlags } from './flags.ts';
import { readState } from './state.ts';

const RUNTIME_PROGRAMS = ['containerd', 'crio', 'cri-dockerd'];
const RUNTIME_SOCKETS = ['/run/containerd/containerd.sock', '/run/crio/crio.sock', '/run/cri-dockerd.sock'];
/** The runtime itself calls `loopback`. */
const CNI_PLUGINS = ['ptp', 'host-local', 'portmap', 'loopback'];
const DEBIAN_CNI_DIR = '/usr/lib/cni';
const USUAL_CNI_DIRS = [DEBIAN_CNI_DIR, '/opt/cni/bin', '/usr/libexec/cni'];
const GO_ARCHITECTURES: Partial<Record<NodeJS.Architecture, string>> = { x64: 'amd64', ppc64: 'ppc64le' };

/** The machine that is checked. */
export interface Host {
  /** Prefix of every absolute path. */
  root: string;
  /** As the variable PATH. */
  path: string;
  isRoot: boolean;
}

const thisHost = (): Host => ({ root: '/', path: process.env.PATH ?? '', isRoot: process.getuid?.() === 0 });

interface Finding {
  problem: string;
  fix: string;
}

export function findProgram(name: string, { path }: Host = thisHost()): string | undefined {
  return path
    .split(delimiter)
    .map((folder) => resolve(folder, name))
    .find((file) => existsSync(file));
}

const install = (name: string): string => `apt-get install -y ${name}`;

const program = (host: Host, name: string, fix: string): Finding[] =>
  findProgram(name, host) === undefined ? [{ problem: `There is no ${name} on PATH`, fix }] : [];

function kubelet(host: Host): Finding[] {
  const architecture = GO_ARCHITECTURES[process.arch] ?? process.arch;
  const url = `https://dl.k8s.io/release/v${PATCH_VERSIONS[DEFAULT_RELEASE]}/bin/linux/${architecture}/kubelet`;
  return program(host, 'kubelet', `curl -fLo /usr/local/bin/kubelet ${url} && chmod +x /usr/local/bin/kubelet`);
}

/** With its defaults and imports. Empty without containerd. */
function containerdConfig(host: Host): string {
  const containerd = findProgram('containerd', host);
  if (containerd === undefined) return '';
  return spawnSync(containerd, ['config', 'dump'], { encoding: 'utf8', timeout: 10_000 }).stdout ?? '';
}

/** The strings of these settings, each of which the dump prints on one line. */
function valuesOf(config: string, ...keys: string[]): string[] {
  const lines = config.split('\n').filter((line) => keys.some((key) => line.trimStart().startsWith(`${key} = `)));
  return lines.flatMap((line) => line.split(/["']/).filter((part, index) => index % 2 === 1 && part !== ''));
}

function runtime(host: Host, config: string): Finding[] {
  const programs = RUNTIME_PROGRAMS.filter((name) => findProgram(name, host) !== undefined);
  if (programs.length === 0 && !RUNTIME_SOCKETS.some((socket) => existsSync(join(host.root, socket))))
    return [{ problem: 'There is no container runtime', fix: install('containerd') }];
  // Docker's package of containerd does that.
  const isDisabled = valuesOf(config, 'disabled_plugins').some((name) =>
    /^(io\.containerd\.grpc\.v1\.)?cri$/.test(name),
  );
  if (!isDisabled || programs.length > 1) return [];
  const fix = "sed -i '/^disabled_plugins/d' /etc/containerd/config.toml && systemctl restart containerd";
  return [{ problem: "containerd's CRI plugin is disabled", fix }];
}

function forwarding({ root }: Host): Finding[] {
  const file = join(root, IP_FORWARDING_FILE);
  if (!existsSync(file) || readFileSync(file, 'utf8').trim() !== '0') return [];
  const fix = "echo 'net.ipv4.ip_forward = 1' >/etc/sysctl.d/90-kubernetes.conf && sysctl --system";
  return [{ problem: 'IP forwarding is off', fix }];
}

/** Debian's containerd looks in Debian's folder only if it has the package's config.toml. */
function cniPlugins({ root }: Host, config: string): Finding[] {
  const configured = valuesOf(config, 'bin_dir', 'bin_dirs');
  const dirs = configured.length > 0 ? configured : USUAL_CNI_DIRS;
  const has = (dir: string, name: string): boolean => existsSync(join(root, dir, name));
  const missing = CNI_PLUGINS.filter((name) => !dirs.some((dir) => has(dir, name)));
  if (missing.length === 0) return [];
  const elsewhere = USUAL_CNI_DIRS.find((dir) => missing.every((name) => has(dir, name)));
  const source = elsewhere ?? DEBIAN_CNI_DIR;
  const steps = elsewhere === undefined ? [install('containernetworking-plugins')] : [];
  if (!dirs.includes(source)) {
    const target = shellWord(dirs[0]!);
    steps.push(`mkdir -p ${target}`, `ln -sf ${missing.map((name) => `${source}/${name}`).join(' ')} ${target}`);
  }
  return [
    { problem: `CNI plugins are missing from ${dirs.join(', ')}: ${missing.join(', ')}`, fix: steps.join(' && ') },
  ];
}

function cniFolder({ root, isRoot }: Host, config: string): Finding[] {
  if (!isRoot) return [{ problem: `Only root can write ${CNI_CONFIG_DIR}`, fix: 'sudo -i' }];
  const findings = foreignConfigs(join(root, CNI_CONFIG_DIR)).map((path) => ({
    problem: `The agent did not write the pod network ${path}. Keep it with --no-pod-network, or set it aside`,
    fix: `mv ${shellWord(path)} ${shellWord(`${path}.off`)}`,
  }));
  const [dir = CNI_CONFIG_DIR] = valuesOf(config, 'conf_dir');
  if (resolve(dir) === resolve(CNI_CONFIG_DIR)) return findings;
  const fix = `sed -i 's|conf_dir = .*|conf_dir = "${CNI_CONFIG_DIR}"|' /etc/containerd/config.toml && systemctl restart containerd`;
  return [...findings, { problem: `containerd reads ${dir}, and not ${CNI_CONFIG_DIR}`, fix }];
}

/**
 * Names all that is missing. Throws UsageError only with --pod-network, or if --systemd has no kubelet for its unit:
 * otherwise the rest may be installed later, and a node that restarts must get its agent back.
 */
export function checkPrerequisites(flags: AgentFlags, host: Host = thisHost()): void {
  const config = containerdConfig(host);
  const noKubelet = kubelet(host);
  const findings = [...runtime(host, config), ...noKubelet, ...forwarding(host)];
  if (flags.listen === undefined) findings.push(...program(host, 'ip', install('iproute2')));
  if (flags.podNetwork ?? readState(flags.stateDir)?.podNetwork)
    findings.push(
      ...cniPlugins(host, config),
      ...program(host, 'iptables', install('iptables')),
      ...cniFolder(host, config),
    );
  const isFatal = flags.podNetwork ? findings.length > 0 : flags.systemd && noKubelet.length > 0;
  for (const { problem, fix } of findings) {
    say(`${isFatal ? '' : 'Warning: '}${problem}:`);
    say(`  ${fix}`);
  }
  if (isFatal)
    throw new UsageError(
      'This machine is not ready, and nothing was changed. Run the commands above, then this one again.',
    );
}
