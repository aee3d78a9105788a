/**
 * Runs nodes as containers. A container stops when its standard input closes, and the engine then removes it. So none
 * outlasts its host by more than its pods' grace periods, however that ends. What a node keeps is in a volume.
 */
import type { ChildProcessWithoutNullStreams } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import type { NodeSettings } from '../../local/flags/node-settings.ts';
import { clientFile } from '../../local/project.ts';
import { UsageError } from '../../local/usage.ts';
import { containerNodeName } from '../../machinery/meta/container-nodes.ts';
import {
  type HostRequest,
  MAX_STOP_SECONDS,
  type NodeConfiguration,
  READY_LINE,
  RELAY_PORT,
  WARNING_PREFIX,
} from '../container-node/protocol.ts';
import type { Relay } from '../container-node/relay.ts';
import { isLoopback, type Target } from '../shared/client.ts';
import { clusterUrl } from '../shared/target.ts';
import { type Engine, HOST_LABEL, MACHINE_LABEL, tailOf } from './engine.ts';
import { failureOf } from './failures.ts';
import { serveRelay } from './host-relay.ts';
import type { NodeImages } from './node-image.ts';
import { type AppliedSettings, applySettings } from './node-settings.ts';
import { endpointOf } from './proxy.ts';
import type { NodeRun, NodeRuntime } from './reconciler.ts';
import { removeVolumes, requireVolume, type VolumeRecord, volumeName } from './volumes.ts';

/** For an engine or a container that hangs. Each step in the container has a shorter limit, and names its own obstacle. */
const START_MINUTES = 15;
/** Beyond the time that a node's pods get. */
const STOP_SECONDS = 10;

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
  /** Its id names the host's containers and volumes. */
  record: VolumeRecord;
  settings?: NodeSettings;
  /** Throws UsageError. */
  findEngine(): Promise<Engine>;
  images: NodeImages;
  /** Any cluster of the deployment. */
  target(): Target;
  /** The server's own host. Its nodes reach the server through it, and it opens the ports of their load balancers. */
  isLocal?: boolean;
  /** A node's volume goes with its container. */
  isTemporary?: boolean;
  /** False if this host has never used an engine. */
  mayHaveVolumes?(): boolean;
  /** Of each node. */
  memoryBytes?: number;
  /** What a container runs. By default, the built client. */
  programFile?: string;
  /** The host is stopping. */
  signal?: AbortSignal;
  inform?(line: string): void;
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

  /** Finds the engine once, and removes the containers that a crash has left. Throws UsageError. */
  engine(): Promise<Engine> {
    const { findEngine, record, isTemporary, signal, inform } = this.#options;
    this.#engine ??= findEngine()
      .then(async (engine) => {
        const left = isTemporary
          ? []
          : await engine.run(['ps', '--all', '--quiet', `--filter=label=${HOST_LABEL}=${record.id}`]);
        if (left.length > 0) inform?.(`Waiting up to ${MAX_STOP_SECONDS} s for the nodes of the last start to end.`);
        await Promise.all(left.map((container) => retire(engine, container, signal)));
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
    await removeVolumes(await this.engine(), this.#options.record, kept);
  }

  async run(node: NodeRun): Promise<void> {
    const { cluster, number, signal } = node;
    const { record, images, isTemporary } = this.#options;
    const settings = applySettings(this.#options.settings ?? {});
    const engine = await this.engine();
    const volume = volumeName(record.id, cluster.uid, number);
    await requireVolume(engine, record, volume);
    const aborted = once(signal, 'abort').then(() => undefined);
    const image = await Promise.race([images.ensure(engine, cluster.version, node.onProgress), aborted]);
    const flags = await this.#flags(engine, node, settings, isTemporary ? undefined : volume);
    if (image === undefined || signal.aborted) return;
    if (this.#used.delete(volume))
      node.onWarning(
        'it starts again with empty volumes and without loaded images. Only a server with --data keeps them.',
      );
    const name = `gunwale-${cluster.name}-${number}-${record.id}`;
    const machineId = randomBytes(16).toString('hex');
    const child = engine.spawn([
      'run',
      ...flags,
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
      try {
        if (isTemporary) this.#used.add(volume);
        else record.setVolumes([...record.volumes, volume]);
        node.onReady();
      } catch (error) {
        late.reject(error);
      }
    });
    // Pods need no time to save what is thrown away with the node.
    const graceOf = (keepsVolume: boolean): number => (keepsVolume || settings.writesToHost ? MAX_STOP_SECONDS : 0);
    const closed = once(child, 'close');
    let relay: Relay<HostRequest> | undefined;
    let code: unknown;
    try {
      const own = { ...settings.configuration, machineId, stopSeconds: graceOf(!isTemporary) };
      const connected = this.#connect(child, node, own).then((opened) => {
        relay = opened;
        return closed;
      });
      [code] = (await Promise.race([closed, aborted, late.promise, connected])) ?? [];
    } finally {
      clearTimeout(deadline);
      const exitCode = await stop(child, closed, relay, graceOf(!isTemporary && !node.isRemoved()), node.hurry);
      // The engine's client has not seen the container's end.
      if (exitCode !== 0) await remove(engine, name);
    }
    if (!signal.aborted) throw failureOf(engine, lines, code);
  }

  async #flags(engine: Engine, { number }: NodeRun, settings: AppliedSettings, volume?: string): Promise<string[]> {
    const { record, memoryBytes } = this.#options;
    return [
      ...CONTAINER_FLAGS,
      // Docker refuses a privileged container whose users are remapped.
      ...((await engine.info()).remapsUsers ? ['--userns=host'] : []),
      `--hostname=${containerNodeName(number)}`,
      `--label=${HOST_LABEL}=${record.id}`,
      `--volume=${volume === undefined ? '' : `${volume}:`}/var`,
      ...(memoryBytes === undefined ? [] : [`--memory=${memoryBytes}`]),
      ...settings.flags,
    ];
  }

  /** Sends what entrypoint.sh reads. The container starts while the server issues the token. */
  async #connect(
    { stdin, stdout }: ChildProcessWithoutNullStreams,
    node: NodeRun,
    own: AppliedSettings['configuration'] & Pick<NodeConfiguration, 'machineId' | 'stopSeconds'>,
  ): Promise<Relay<HostRequest>> {
    const { isLocal, memoryBytes, programFile = clientFile } = this.#options;
    const program = readFileSync(programFile);
    stdin.write(`${program.length}\n`);
    stdin.write(program);
    const { server, authority, serverName } = this.#options.target();
    const endpoint = endpointOf(new URL(server));
    const relays = isLocal || isLoopback(server);
    const { token, featureGates } = await node.token();
    const configuration: NodeConfiguration = {
      ...own,
      name: containerNodeName(node.number),
      server: clusterUrl(relays ? `https://127.0.0.1:${RELAY_PORT}` : server, node.cluster.name),
      token,
      authority,
      serverName:
        serverName || (relays && endpoint.host !== '127.0.0.1' ? nameInCertificate(endpoint.host) : undefined),
      version: node.cluster.version,
      featureGates,
      memoryBytes,
    };
    stdin.write(`${JSON.stringify(configuration)}\n`);
    const loadBalancers = isLocal ? { clusterUid: node.cluster.uid, warn: node.onWarning } : undefined;
    return serveRelay(stdout, stdin, { server: endpoint, forwards: own.forwards, loadBalancers });
  }
}

/** Resolves with the exit code of the engine's client. The relay stays open, so the pods reach the API while they end. */
async function stop(
  child: ChildProcessWithoutNullStreams,
  closed: Promise<unknown[]>,
  relay: Relay<HostRequest> | undefined,
  graceSeconds: number,
  hurry: AbortSignal,
): Promise<unknown> {
  let timer: NodeJS.Timeout | undefined;
  const request = (seconds: number): void => {
    relay?.open({ type: 'stop', seconds });
    clearTimeout(timer);
    timer = setTimeout(() => child.kill('SIGKILL'), (seconds + STOP_SECONDS) * 1000);
  };
  const endNow = (): void => request(0);
  if (relay === undefined) {
    child.stdin.destroy();
    child.stdout.resume();
  }
  request(relay === undefined || hurry.aborted ? 0 : graceSeconds);
  hurry.addEventListener('abort', endNow);
  try {
    return (await closed)[0];
  } finally {
    hurry.removeEventListener('abort', endNow);
    clearTimeout(timer);
  }
}

/** TLS takes no address as a name, and a local server's certificate always has `localhost`. */
const nameInCertificate = (host: string): string => (isIP(host) === 0 ? host : 'localhost');

/** The container may be gone already. */
const remove = (engine: Engine, container: string): Promise<unknown> =>
  engine
    .run(['rm', '--force', '--volumes', ...(engine.name === 'podman' ? ['--time=0'] : []), container])
    .catch(() => undefined);

/** The container of a host that was killed may still be stopping its pods. After `signal`, it is left to finish. */
async function retire(engine: Engine, container: string, signal?: AbortSignal): Promise<void> {
  await engine.run(['stop', '-t', String(MAX_STOP_SECONDS + STOP_SECONDS), container], signal).catch(() => undefined);
  if (!signal?.aborted) await remove(engine, container);
}
