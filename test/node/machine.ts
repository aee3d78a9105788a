/** A Linux machine for a node, made of namespaces: containerd and runc, but no kubelet yet. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdirSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Command } from '../runner/execute.ts';
import { CONTROLLERS, createCgroups, removeCgroups } from './cgroups.ts';
import { PAUSE } from './images.ts';
import { DEBIAN, ENVIRONMENT, imageFile } from './programs.ts';
import { eventually, run } from './run.ts';
import { RUNTIME } from './runtime.ts';

const NAMESPACES = ['--net', '--mount', '--pid', '--cgroup', '--ipc', '--uts'];

const CONTAINERD = imageFile('containerd.toml')
  .replace(/(?<=pinned_images.sandbox = ")[^"]+/, PAUSE)
  .replace('/usr/lib/cni', `${DEBIAN}$&`);

const podNetwork = (subnet: string): object => ({
  cniVersion: '1.0.0',
  name: 'pods',
  plugins: [
    { type: 'ptp', ipam: { type: 'host-local', subnet, routes: [{ dst: '0.0.0.0/0' }] } },
    { type: 'portmap', capabilities: { portMappings: true } },
  ],
});

const childOf = (pid: number): number => Number.parseInt(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8'), 10);

/** A program that runs in the background of a machine. */
export interface Daemon {
  /** As seen from outside the machine. */
  pid(): number;
  output(): string;
}

export class Machine {
  readonly name: string;
  readonly address: string;
  /** Of `writePodNetwork`, until the cluster gives the node a range. */
  podRange: string;
  /** Holds the logs of its programs, and its /etc, /var/lib (`lib`) and /var/log (`log`). */
  readonly folder: string;
  /** Its process 1. */
  pid = 0;
  #cgroups: string[] = [];
  #init: ChildProcess | undefined;

  constructor(parent: string, number: number) {
    this.name = `node-${number}`;
    this.address = `192.0.2.${10 + number}`;
    this.podRange = `10.244.${number}.0/24`;
    this.folder = join(parent, this.name);
  }

  /** `programs`: a folder to add to its PATH. */
  async boot(programs: string): Promise<void> {
    mkdirSync(this.folder);
    process.on('exit', this.stop);
    this.#cgroups = createCgroups(`gunwale-${process.pid}-${this.name}`);
    const joinCgroups = 'while read -r cgroup; do echo $$ >"$cgroup/cgroup.procs"; done <cgroups; exec "$@"';
    const init = [join(import.meta.dirname, 'init.sh'), this.folder, this.name, ...CONTROLLERS];
    const lines = (name: string, values: unknown[]): void =>
      writeFileSync(join(this.folder, name), `${values.join('\n')}\n`);
    lines('cgroups', this.#cgroups);
    lines(
      'environment',
      Object.entries({ ...ENVIRONMENT, PATH: `${RUNTIME}/bin:${ENVIRONMENT.PATH}:${programs}` }).map((entry) =>
        entry.join('='),
      ),
    );
    const child = spawn(
      'sh',
      ['-ec', joinCgroups, 'sh', 'unshare', ...NAMESPACES, '--mount-proc', '--kill-child', ...init],
      {
        cwd: this.folder,
        env: { PATH: ENVIRONMENT.PATH },
        stdio: ['pipe', 'pipe', 'inherit'],
      },
    );
    this.#init = child;
    const [first] = await Promise.race([once(child.stdout, 'data'), once(child, 'exit')]);
    if (!Buffer.isBuffer(first)) throw new Error(`${this.name} did not boot.`);
    this.pid = childOf(child.pid!);
    lines('pid', [this.pid]);
  }

  /** For a node whose agent does not write one. */
  writePodNetwork(): Promise<void> {
    return this.write('/etc/cni/net.d/00-pods.conflist', JSON.stringify(podNetwork(this.podRange)));
  }

  async startContainerd(archives: readonly string[]): Promise<void> {
    await this.write('/etc/containerd/config.toml', CONTAINERD);
    this.start('containerd', ['containerd']);
    await eventually(`containerd on ${this.name}`, () => this.run(['ctr', 'version']));
    for (const archive of archives) await this.importImages(archive);
  }

  async importImages(archive: string): Promise<void> {
    await this.run(['ctr', '--namespace', 'k8s.io', 'images', 'import', '--local', archive]);
  }

  /** The command, run inside the machine. */
  inside(command: Command): Command {
    return [join(import.meta.dirname, 'enter.sh'), this.folder, ...command];
  }

  run(command: Command, input?: string): Promise<string> {
    return run(this.inside(command), { input });
  }

  /** `path` must be below /etc, /run, /var/lib or /var/log: other folders are shared with the host. */
  async write(path: string, text: string): Promise<void> {
    await this.run(['sh', '-ec', 'mkdir -p "$1"; rm -f "$2"; cat >"$2"', 'sh', dirname(path), path], text);
  }

  /** Its output goes to NAME.log in the machine's folder. It ends with the machine. */
  start(name: string, command: Command): Daemon {
    const log = join(this.folder, `${name}.log`);
    const [program, ...args] = this.inside(command);
    const output = openSync(log, 'a');
    const child = spawn(program, args, { stdio: ['ignore', output, output] });
    closeSync(output);
    return { pid: () => childOf(child.pid!), output: () => readFileSync(log, 'utf8') };
  }

  /** Ends its processes and removes all but its logs. Synchronous, so that it also works while this process exits. */
  readonly stop = (): void => {
    process.off('exit', this.stop);
    this.#init?.kill('SIGKILL');
    removeCgroups(this.#cgroups.splice(0));
    for (const name of ['pid', 'lib']) rmSync(join(this.folder, name), { recursive: true, force: true });
  };
}
