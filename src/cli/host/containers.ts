/**
 * Runs nodes as containers. A container lives only as long as its standard input is open, and the engine then removes
 * it. So none outlasts its host, however that ends. What a node keeps is in a volume.
 */
import type { ChildProcessWithoutNullStreams } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { clientFile } from '../../local/project.ts';
import { UsageError } from '../../local/usage.ts';
import { containerNodeName } from '../../machinery/meta/container-nodes.ts';
import { type NodeConfiguration, READY_LINE, RELAY_PORT, WARNING_PREFIX } from '../container-node/protocol.ts';
import { serveRelay } from '../container-node/relay.ts';
import { isLoopback, type Target } from '../shared/client.ts';
import { clusterUrl } from '../shared/target.ts';
import { type Engine, EngineError, HOST_LABEL, MACHINE_LABEL, tailOf } from './engine.ts';
import { type NodeImages, PROXY_VARIABLES } from './node-image.ts';
import type { NodeRun, NodeRuntime } from './reconciler.ts';

/** For an engine or a container that hangs. Each step in the container has a shorter limit, and names its own obstacle. */
const START_MINUTES = 15;
const STOP_MS = 10_000;
const REFUSED = /privileged|capabilit|apply caps|operation not permitted|authorization denied/i;

export const CONTAINER_FLAGS: readonly string[] = [
  ...['--rm', '--interactive', '--sig-proxy=false'],
  // Standard output carries connections.
  '--log-driver=none',
  ...[
    '--privileged',
    '--cgroupns=private',
    '--pids-limit=-1',
    '--network=bridge',
    '--tmpfs=/run:exec',
    '--tmpfs=/tmp:exec',
  ],
];

export interface ContainerOptions {
  /** Names the host's containers and volumes. */
  id: string;
  /** Throws UsageError. */
  findEngine(): Promise<Engine>;
  images: NodeImages;
  /** Any cluster of the deployment. */
  target(): Target;
  /** Nodes reach the server through the host, as they always do if its address is loopback. */
  relays?: boolean;
  /** A node's volume goes with its container. */
  isTemporary?: boolean;
  /** False if this host has never used an engine. */
  mayHaveVolumes?(): boolean;
  /** Of each node. */
  memoryBytes?: number;
}

/** One message for a container that has ended by itself. */
function failureOf(engine: Engine, lines: readonly string[], code: unknown): UsageError {
  const own = lines.findLast((line) => line.startsWith('gunwale: '))?.slice('gunwale: '.length);
  const cause = (own ?? (lines.length > 0 ? new EngineError(lines).message : `exit code ${code}`)).replace(/\.$/, '');
  if (REFUSED.test(cause) && (own === undefined || own.includes('not privileged')))
    return new UsageError(
      `${engine.name} refuses a privileged container, which a node needs: ${cause}. Use an engine that runs as root and allows --privileged, or use --simulated-nodes.`,
    );
  const reason = own === undefined ? `its container has ended: ${cause}` : cause;
  return new UsageError(`${reason}. See "Troubleshooting" in docs/containers.md.`);
}

function notReady(engine: Engine, lines: readonly string[]): UsageError {
  const last = lines.length > 0 ? `Its last output: ${lines.at(-1)}` : `Check that "${engine.name} run" works`;
  return new UsageError(`it was not ready after ${START_MINUTES} minutes. ${last}`);
}

export class Containers implements NodeRuntime {
  readonly #options: ContainerOptions;
  #engine: Promise<Engine> | undefined;
  /** The temporary nodes that have been Ready. */
  readonly #used = new Set<string>();

  constructor(options: ContainerOptions) {
    this.#options = options;
  }

  /** Finds the engine once, and removes the containers that a crash of the machine has left. Throws UsageError. */
  engine(): Promise<Engine> {
    const { findEngine, id, isTemporary } = this.#options;
    this.#engine ??= findEngine()
      .then(async (engine) => {
        const left = isTemporary
          ? []
          : await engine.run(['ps', '--all', '--quiet', `--filter=label=${HOST_LABEL}=${id}`]);
        await Promise.all(left.map((container) => remove(engine, container)));
        return engine;
      })
      .catch((error: unknown) => {
        this.#engine = undefined;
        throw error;
      });
    return this.#engine;
  }

  async removeVolumes(kept: ReadonlySet<string>): Promise<void> {
    if (this.#options.isTemporary || this.#options.mayHaveVolumes?.() === false) return;
    const engine = await this.engine();
    const prefix = this.#volumePrefix;
    const uidOf = (name: string): string => name.slice(prefix.length, name.lastIndexOf('-'));
    const names = await engine.run(['volume', 'ls', '--quiet']);
    const stale = names.filter((name) => name.startsWith(prefix) && !kept.has(uidOf(name)));
    if (stale.length > 0) await engine.run(['volume', 'rm', ...stale]);
  }

  async run(node: NodeRun): Promise<void> {
    const { cluster, number, signal } = node;
    const engine = await this.engine();
    const aborted = once(signal, 'abort').then(() => undefined);
    const image = await Promise.race([this.#options.images.ensure(engine, cluster.version, node.onProgress), aborted]);
    if (image === undefined || signal.aborted) return;
    const name = `gunwale-${cluster.name}-${number}-${this.#options.id}`;
    const key = `${cluster.uid}/${number}`;
    if (this.#used.delete(key))
      node.onWarning(
        'it starts again with empty volumes and without loaded images. Only a server with --data keeps them.',
      );
    const machineId = randomBytes(16).toString('hex');
    const child = engine.spawn([
      ...this.#arguments(node),
      `--name=${name}`,
      `--label=${MACHINE_LABEL}=${machineId}`,
      '--',
      image,
    ]);
    const late = Promise.withResolvers<never>();
    const deadline = setTimeout(() => late.reject(notReady(engine, lines)), START_MINUTES * 60_000);
    const lines = tailOf(child.stderr, (line) => {
      if (line.startsWith(WARNING_PREFIX)) node.onWarning(line.slice(WARNING_PREFIX.length));
      if (line !== READY_LINE) return;
      clearTimeout(deadline);
      if (this.#options.isTemporary) this.#used.add(key);
      node.onReady();
    });
    const closed = once(child, 'close');
    let code: unknown;
    try {
      const connected = this.#connect(child, node, machineId);
      [code] = (await Promise.race([closed, aborted, late.promise, connected.then(() => closed)])) ?? [];
    } finally {
      clearTimeout(deadline);
      child.stdin.destroy();
      // The relay reads it, unless that never began.
      if (child.stdout.readableFlowing === null) child.stdout.resume();
      const timer = setTimeout(() => child.kill('SIGKILL'), STOP_MS);
      const [exitCode] = await closed.finally(() => clearTimeout(timer));
      // The engine's client has not seen the container's end.
      if (exitCode !== 0) await remove(engine, name);
    }
    if (!signal.aborted) throw failureOf(engine, lines, code);
  }

  get #volumePrefix(): string {
    return `gunwale-${this.#options.id}-`;
  }

  #arguments({ cluster, number }: NodeRun): string[] {
    const { id, isTemporary, memoryBytes } = this.#options;
    return [
      'run',
      ...CONTAINER_FLAGS,
      `--hostname=${containerNodeName(number)}`,
      `--label=${HOST_LABEL}=${id}`,
      `--volume=${isTemporary ? '' : `${this.#volumePrefix}${cluster.uid}-${number}:`}/var`,
      ...(memoryBytes === undefined ? [] : [`--memory=${memoryBytes}`]),
      ...PROXY_VARIABLES.filter((variable) => process.env[variable]).map((variable) => `--env=${variable}`),
    ];
  }

  /** Sends what entrypoint.sh reads. The container starts while the server issues the token. */
  async #connect({ stdin, stdout }: ChildProcessWithoutNullStreams, node: NodeRun, machineId: string): Promise<void> {
    const program = readFileSync(clientFile);
    stdin.write(`${program.length}\n`);
    stdin.write(program);
    const { server, authority, serverName } = this.#options.target();
    const { hostname, port } = new URL(server);
    const host = hostname.replace(/^\[(.*)\]$/, '$1');
    const relays = this.#options.relays || isLoopback(server);
    const configuration: NodeConfiguration = {
      name: containerNodeName(node.number),
      machineId,
      server: clusterUrl(relays ? `https://127.0.0.1:${RELAY_PORT}` : server, node.cluster.name),
      token: await node.token(),
      authority,
      serverName: serverName || (relays && host !== '127.0.0.1' ? nameInCertificate(host) : undefined),
      version: node.cluster.version,
      memoryBytes: this.#options.memoryBytes,
    };
    stdin.write(`${JSON.stringify(configuration)}\n`);
    serveRelay(stdout, stdin, { host, port: Number(port || 443) });
  }
}

/** TLS takes no address as a name, and a local server's certificate always has `localhost`. */
const nameInCertificate = (host: string): string => (isIP(host) === 0 ? host : 'localhost');

/** The container may be gone already. */
const remove = (engine: Engine, container: string): Promise<unknown> =>
  engine
    .run(['rm', '--force', '--volumes', ...(engine.name === 'podman' ? ['--time=0'] : []), container])
    .catch(() => undefined);
