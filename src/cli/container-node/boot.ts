/** The program in a node's container. It runs the agent and everything else of the node. */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { get } from 'node:http';
import { Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { UsageError } from '../../local/usage.ts';
import { at, objects, text } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import type { Stream } from '../../protocol/wire/multiplexer.ts';
import { NodeIdentity } from '../agent/identity.ts';
import { runAgent } from '../agent/index.ts';
import { clientOf, joinOrResume } from '../agent/join.ts';
import { createStateDir } from '../agent/state.ts';
import type { Client } from '../shared/client.ts';
import { say } from '../shared/output.ts';
import {
  HEALTH_URLS,
  knownGates,
  runDns,
  runKubelet,
  runKubeProxy,
  STATE_FOLDER,
  STATIC_POD_FOLDER,
} from './components.ts';
import { NodeControllers } from './controllers.ts';
import { containerd } from './cri.ts';
import { failureOf, supervise, until, warn } from './daemons.ts';
import { applyHostSettings } from './host-settings.ts';
import { importArguments, receiveImages } from './image-receiver.ts';
import { probeEnforcement } from './network-policies.ts';
import { type HostRequest, type NodeConfiguration, type NodeRequest, READY_LINE, RELAY_PORT } from './protocol.ts';
import { Relay } from './relay.ts';
import { preparePeerChain } from './routes.ts';
import { stopPods } from './shutdown.ts';
import { configureContainerd, linkDevices, prepareNetwork, setSystemUuid } from './surroundings.ts';

const PAUSE_ARCHIVE = '/usr/local/lib/gunwale/pause.tar';
/** Beyond the limit of a stop: a container gets 2 s even then, and containerd may hang. */
const STOP_MARGIN_MS = 5_000;
const NOT_READY_TAINT = 'node.kubernetes.io/not-ready';

const isHealthy = (url: string): Promise<boolean> =>
  new Promise((resolve) => {
    get(url, { agent: false }, (response) => resolve(response.resume().statusCode === 200)).on('error', () =>
      resolve(false),
    );
  });

const untilHealthy = (program: keyof typeof HEALTH_URLS): Promise<void> =>
  until(async () => ((await isHealthy(HEALTH_URLS[program])) ? undefined : `${program} is not ready`));

function readinessObstacle(node: KubeObject): string | undefined {
  const ready = objects(at(node, 'status', 'conditions')).find(({ type }) => type === 'Ready');
  if (ready?.status !== 'True') return `the kubelet reports: ${text(ready?.message)}`;
  const isTainted = objects(at(node, 'spec', 'taints')).some(({ key }) => key === NOT_READY_TAINT);
  return isTainted ? `no controller has removed the taint ${NOT_READY_TAINT}` : undefined;
}

class ContainerNode {
  readonly #configuration: NodeConfiguration;
  readonly #relay: Relay<NodeRequest>;
  /** Resolves with the seconds that pods get to end. Rejects when a part of the node has failed for good. */
  readonly #end = Promise.withResolvers<number>();
  readonly #stopKubelet = new AbortController();
  #kubelet: Promise<void> | undefined;
  #controllers: NodeControllers | undefined;

  /** entrypoint.sh has moved the container's standard input and output to the descriptors 3 and 4. */
  constructor(configuration: NodeConfiguration) {
    this.#configuration = configuration;
    const [input, output] = [new Socket({ fd: 3, writable: false }), new Socket({ fd: 4, readable: false })];
    this.#relay = new Relay(input, output, (stream, head) => this.#accept(stream, head as HostRequest));
  }

  /** However the node ends, its pods end first. */
  async run(): Promise<void> {
    let seconds = this.#configuration.stopSeconds;
    const stop = (): void => this.#end.resolve(seconds);
    void this.#relay.ended.then(stop);
    process.on('SIGTERM', stop);
    this.#keep(this.#start());
    try {
      seconds = await this.#end.promise;
    } finally {
      if (seconds > 0) await Promise.race([this.#stopPods(seconds), sleep(seconds * 1000 + STOP_MARGIN_MS)]);
    }
  }

  #accept(stream: Stream, request: HostRequest): void {
    if (request.type === 'visit') {
      if (this.#controllers) this.#controllers.visit(stream, request.service, request.port);
      else stream.reset('the node is starting');
    } else if (request.seconds > 0) this.#end.resolve(request.seconds);
    else process.exit(0);
  }

  #keep(work: Promise<unknown>): void {
    work.catch(this.#end.reject);
  }

  async #stopPods(limitSeconds: number): Promise<void> {
    this.#stopKubelet.abort();
    if (this.#kubelet === undefined) return;
    await this.#kubelet.catch(() => undefined);
    await stopPods({ runtime: containerd, pods: this.#controllers!.pods, limitSeconds, warn }).catch((error: Error) =>
      warn(`its pods get no time to end: ${error.message}`),
    );
  }

  async #start(): Promise<void> {
    const configuration = this.#configuration;
    writeFileSync('/etc/machine-id', `${configuration.machineId}\n`);
    mkdirSync(STATIC_POD_FOLDER, { recursive: true });
    linkDevices();
    await Promise.all([
      this.#openPorts(),
      prepareNetwork().then(preparePeerChain),
      applyHostSettings(configuration),
      setSystemUuid(configuration.machineId),
    ]);
    const [controllers, gates] = await Promise.all([
      this.#startControllers(),
      knownGates(configuration.featureGates),
      this.#startContainerd(),
    ]);
    this.#kubelet = runKubelet(configuration, gates, this.#stopKubelet.signal);
    this.#keep(this.#kubelet);
    // kube-proxy reads the node's address once.
    await until(() => (controllers.own ? undefined : 'the kubelet has not registered the node'));
    this.#keep(runKubeProxy(configuration, gates));
    await until(() => (controllers.own ? readinessObstacle(controllers.own) : 'the Node is gone'));
    await untilHealthy('kube-proxy');
    await untilHealthy('coredns');
    this.#checkVersion(controllers.own);
    say(READY_LINE);
  }

  async #openPorts(): Promise<void> {
    await this.#relay.listen({ host: '127.0.0.1', port: RELAY_PORT }, { type: 'server' });
    for (const [index, { host, port }] of this.#configuration.forwards.entries())
      await this.#relay
        .listen({ host: host === 'localhost' ? '127.0.0.1' : host, port }, { type: 'forward', index })
        .catch(({ code }: NodeJS.ErrnoException) => {
          throw new UsageError(`it cannot offer the host's ${host}:${port} (${code}). Use another port of 127.0.0.1`);
        });
  }

  async #startContainerd(): Promise<void> {
    const snapshotter = await configureContainerd(this.#configuration.mounts);
    this.#keep(supervise('containerd', []));
    await Promise.all([
      until(() => failureOf('ctr', importArguments(PAUSE_ARCHIVE, snapshotter))),
      receiveImages(snapshotter),
    ]);
  }

  async #startControllers(): Promise<NodeControllers> {
    const [client, enforcement] = await Promise.all([this.#join(), probeEnforcement()]);
    this.#controllers = new NodeControllers(this.#configuration, client, this.#relay, (work) => this.#keep(work));
    await this.#controllers.start(enforcement);
    return this.#controllers;
  }

  /** Resolves when the agent serves the API. */
  async #join(): Promise<() => Client> {
    const { name: nodeName, server, token, authority, serverName: tlsServerName } = this.#configuration;
    const certificateAuthorityData = authority && Buffer.from(authority).toString('base64');
    createStateDir(STATE_FOLDER);
    const flags = { nodeName, server, token, tlsServerName, stateDir: STATE_FOLDER, podNetwork: true };
    const state = await joinOrResume({ ...flags, ...(certificateAuthorityData && { certificateAuthorityData }) });
    const identity = new NodeIdentity(STATE_FOLDER, state);
    let dnsAddress: string | undefined;
    let isConnected = false;
    this.#keep(
      runAgent(identity, STATE_FOLDER, undefined, new AbortController(), (_url, { clusterDNS }) => {
        [dnsAddress, isConnected] = [clusterDNS, true];
      }),
    );
    await until(() => (isConnected ? undefined : `the agent has no tunnel to ${server}`));
    if (dnsAddress === undefined) throw new UsageError('the Service range is too small: DNS takes its tenth address');
    this.#keep(runDns(dnsAddress));
    return () => clientOf(identity.state, identity.state.credential.token);
  }

  #checkVersion(node: KubeObject | undefined): void {
    const [kubelet, { version }] = [text(at(node, 'status', 'nodeInfo', 'kubeletVersion')), this.#configuration];
    if (!kubelet.startsWith(`v${version}.`))
      warn(`its image has kubelet ${kubelet}, and the cluster is Kubernetes ${version}.`);
  }
}

export async function boot(path: string): Promise<never> {
  const configuration = JSON.parse(readFileSync(path, 'utf8')) as NodeConfiguration;
  rmSync(path);
  // The pods' stop goes on when nobody reads this any more.
  process.stderr.on('error', () => {});
  await new ContainerNode(configuration).run();
  process.exit(0);
}
