/** Installs and starts the systemd units of the agent and the kubelet. */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { programFile } from '../../local/project.ts';
import { UsageError } from '../../local/usage.ts';
import { CNI_CONFIG_DIR } from '../agent/cni-config.ts';
import type { AgentFlags } from '../agent/flags.ts';
import { checkPrerequisites, findProgram } from '../agent/prerequisites.ts';
import type { AgentState } from '../agent/state.ts';
import { say } from '../shared/output.ts';
import { exampleFile } from './example-files.ts';

const UNITS = '/etc/systemd/system';
const AGENT_UNIT = 'gunwale-agent.service';
const KUBELET_UNIT = 'kubelet.service';
const KUBEADM_KUBECONFIG = '/etc/kubernetes/kubelet.conf';

interface JoinedNode {
  name: string;
  stateDir: string;
  podNetwork?: boolean;
}

function checkMachine(): void {
  if (!existsSync('/run/systemd/system')) throw new UsageError('This machine does not run systemd: omit --systemd.');
  if (process.getuid?.() !== 0) throw new UsageError('--systemd needs root.');
  if (existsSync(KUBEADM_KUBECONFIG))
    throw new UsageError(`${KUBEADM_KUBECONFIG} shows that this machine is a node already: run "kubeadm reset" first.`);
}

/** One word of a unit file. JSON's escapes are among systemd's, and `%` starts a specifier. */
const word = (text: string): string =>
  /^[\w/.:@+=-]+$/.test(text) ? text : JSON.stringify(text).replaceAll('%', '%%');

/** systemd expands variables in arguments, but not in the program's path. */
const commandLine = (program: string, ...args: string[]): string =>
  [program, ...args.map((argument) => argument.split('$').join('$$'))].map(word).join(' ');

export function unitsOf(
  { name, stateDir, podNetwork }: JoinedNode,
  kubeletPath: string,
): { agent: string; kubelet: string } {
  const state = resolve(stateDir);
  // Not the launcher, which would try to rebuild a checkout that the unit makes read-only.
  const agent = commandLine(process.execPath, programFile, 'agent', '--state-dir', state);
  const files = ['--config', join(state, 'kubelet.yaml'), '--kubeconfig', join(state, 'kubelet.kubeconfig')];
  const kubelet = commandLine(kubeletPath, '--hostname-override', name, ...files);
  // With `-`, the agent still starts if the folder was removed.
  const writable = podNetwork ? `${word(state)} -${CNI_CONFIG_DIR}` : word(state);
  return {
    agent: exampleFile(AGENT_UNIT)
      .replace(/(?<=^ExecStart=).*/m, () => agent)
      .replace(/(?<=^ReadWritePaths=).*/m, () => writable),
    kubelet: exampleFile(KUBELET_UNIT).replace(/(?<=^ExecStart=).+(?= --config-dir)/m, () => kubelet),
  };
}

function systemctl(...args: string[]): void {
  const { status, stderr, error } = spawnSync('systemctl', args, { encoding: 'utf8' });
  if (status !== 0) throw new UsageError(`systemctl ${args.join(' ')} failed: ${error?.message ?? stderr.trim()}`);
}

const hasUnit = (name: string): boolean => spawnSync('systemctl', ['cat', name]).status === 0;

function install(name: string, content: string): void {
  const path = join(UNITS, name);
  try {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, content, { mode: 0o644 });
  } catch (error) {
    throw new UsageError(`Cannot install ${path}: ${(error as Error).message}.`);
  }
}

/** `joinCluster` uses up the token, so the machine is checked first. */
export async function installServices(flags: AgentFlags, joinCluster: () => Promise<AgentState>): Promise<void> {
  checkMachine();
  checkPrerequisites(flags);
  const kubeletPath = findProgram('kubelet')!;
  // A running agent holds the lock of the state folder.
  const wasInstalled = hasUnit(AGENT_UNIT);
  if (wasInstalled) systemctl('stop', AGENT_UNIT);
  const { node: name, podNetwork } = await joinCluster().catch((error: unknown) => {
    if (wasInstalled) systemctl('start', AGENT_UNIT);
    throw error;
  });
  const { agent, kubelet } = unitsOf({ name, stateDir: flags.stateDir, podNetwork }, kubeletPath);
  // The unit cannot create it.
  if (podNetwork) mkdirSync(CNI_CONFIG_DIR, { recursive: true });
  install(AGENT_UNIT, agent);
  install(hasUnit(KUBELET_UNIT) ? `${KUBELET_UNIT}.d/50-gunwale.conf` : KUBELET_UNIT, kubelet);
  systemctl('daemon-reload');
  systemctl('enable', AGENT_UNIT, KUBELET_UNIT);
  systemctl('restart', AGENT_UNIT, KUBELET_UNIT);
  const condition = podNetwork ? 'the cluster has given it a pod range' : 'it has a pod network: see --pod-network';
  say(`Started ${AGENT_UNIT} and ${KUBELET_UNIT}. Node ${name} becomes Ready once ${condition}.`);
}
