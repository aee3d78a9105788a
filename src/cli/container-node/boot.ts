/** The program in a node's container. It runs the agent and everything else of the node. */
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { get } from 'node:http';
import { Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { UsageError } from '../../local/usage.ts';
import { at, objects, text } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { CONTAINER_NODE_LABEL } from '../../machinery/meta/container-nodes.ts';
import { NodeIdentity } from '../agent/identity.ts';
import { runAgent } from '../agent/index.ts';
import { clientOf, joinOrResume } from '../agent/join.ts';
import { createStateDir } from '../agent/state.ts';
import type { Client } from '../shared/client.ts';
import { say } from '../shared/output.ts';
import { HEALTH_URLS, runDns, runKubelet, runKubeProxy, STATE_FOLDER } from './components.ts';
import { runCommand, supervise } from './daemons.ts';
import { Follower, serialized } from './follow.ts';
import { CTR_IMAGES, receiveImages } from './image-receiver.ts';
import { type NodeConfiguration, READY_LINE, RELAY_PORT, WARNING_PREFIX } from './protocol.ts';
import { Provisioner } from './provisioner.ts';
import { openRelay } from './relay.ts';
import { peerRoutes, preparePeerChain, Routes } from './routes.ts';

const PAUSE_ARCHIVE = '/usr/local/lib/gunwale/pause.tar';
/** For each step of the start. An emulated machine needs most of it. */
const STEP_MS = 180_000;
const POLL_MS = 50;
const NOT_READY_TAINT = 'node.kubernetes.io/not-ready';

/** Waits until `obstacle` returns nothing. Throws its last answer at the timeout. */
async function until(obstacle: () => Promise<string | undefined> | string | undefined): Promise<void> {
  for (const deadline = performance.now() + STEP_MS; ; await sleep(POLL_MS)) {
    const found = await obstacle();
    if (found === undefined) return;
    if (performance.now() > deadline) throw new UsageError(`after ${STEP_MS / 1000} s, ${found}`);
  }
}

const isHealthy = (url: string): Promise<boolean> =>
  new Promise((resolve) => {
    get(url, { agent: false }, (response) => resolve(response.resume().statusCode === 200)).on('error', () =>
      resolve(false),
    );
  });

const untilHealthy = (program: keyof typeof HEALTH_URLS): Promise<void> =>
  until(async () => ((await isHealthy(HEALTH_URLS[program])) ? undefined : `${program} is not ready`));

const importPause = (): Promise<void> =>
  until(() =>
    runCommand('ctr', [...CTR_IMAGES, 'import', PAUSE_ARCHIVE]).then(
      () => undefined,
      ({ message }: Error) => message,
    ),
  );

function readinessObstacle(node: KubeObject): string | undefined {
  const ready = objects(at(node, 'status', 'conditions')).find(({ type }) => type === 'Ready');
  if (ready?.status !== 'True') return `the kubelet reports: ${text(ready?.message)}`;
  const isTainted = objects(at(node, 'spec', 'taints')).some(({ key }) => key === NOT_READY_TAINT);
  return isTainted ? `no controller has removed the taint ${NOT_READY_TAINT}` : undefined;
}

class ContainerNode {
  readonly #configuration: NodeConfiguration;
  readonly #failure = Promise.withResolvers<never>();
  readonly #nodes = new Follower();

  constructor(configuration: NodeConfiguration) {
    this.#configuration = configuration;
  }

  /** Rejects when a part of the node has failed for good. */
  run(): Promise<never> {
    this.#keep(this.#start());
    return this.#failure.promise;
  }

  #keep(work: Promise<unknown>): void {
    work.catch(this.#failure.reject);
  }

  async #start(): Promise<void> {
    writeFileSync('/etc/machine-id', `${this.#configuration.machineId}\n`);
    this.#keep(supervise('containerd', []));
    const [client] = await Promise.all([this.#join(), importPause(), preparePeerChain(), receiveImages()]);
    this.#keep(runKubelet(this.#configuration));
    this.#followNodes(client);
    this.#provisionVolumes(client);
    // kube-proxy reads the node's address once.
    await until(() => (this.#own ? undefined : 'the kubelet has not registered the node'));
    this.#keep(runKubeProxy(this.#configuration));
    await until(() => (this.#own ? readinessObstacle(this.#own) : 'the Node is gone'));
    await untilHealthy('kube-proxy');
    await untilHealthy('coredns');
    this.#checkVersion();
    say(READY_LINE);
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

  /** The Node, once it has the report of this kubelet and not of the container before. */
  get #own(): KubeObject | undefined {
    return this.#nodes.objects?.find(
      (node) => at(node, 'status', 'nodeInfo', 'machineID') === this.#configuration.machineId,
    );
  }

  /** A kubelet registers only once, so the node starts again if its Node is deleted or replaced by a restore. */
  #followNodes(client: () => Client): void {
    const { name } = this.#configuration;
    const routes = new Routes();
    const route = serialized('Routing', () => routes.apply(peerRoutes(this.#nodes.objects!, name)));
    let wasRegistered = false;
    const onChange = (): void => {
      if (wasRegistered && this.#own === undefined)
        this.#failure.reject(new UsageError('its Node was deleted or replaced'));
      wasRegistered ||= this.#own !== undefined;
      route();
    };
    this.#keep(this.#nodes.run(client, '/api/v1/nodes', onChange, CONTAINER_NODE_LABEL));
  }

  #provisionVolumes(client: () => Client): void {
    const [claims, volumes] = [new Follower(), new Follower()];
    const provisioner = new Provisioner(this.#configuration.name, client);
    const sync = serialized('Provisioning', async () => {
      if (claims.objects && volumes.objects) await provisioner.sync(claims.objects, volumes.objects);
    });
    this.#keep(claims.run(client, '/api/v1/persistentvolumeclaims', sync));
    this.#keep(volumes.run(client, '/api/v1/persistentvolumes', sync));
  }

  #checkVersion(): void {
    const [kubelet, { version }] = [text(at(this.#own, 'status', 'nodeInfo', 'kubeletVersion')), this.#configuration];
    if (!kubelet.startsWith(`v${version}.`))
      say(`${WARNING_PREFIX}its image has kubelet ${kubelet}, and the cluster is Kubernetes ${version}.`);
  }
}

/** entrypoint.sh has moved the container's standard input and output to the descriptors 3 and 4. */
export async function boot(path: string): Promise<never> {
  const configuration = JSON.parse(readFileSync(path, 'utf8')) as NodeConfiguration;
  rmSync(path);
  const input = new Socket({ fd: 3, writable: false });
  const output = new Socket({ fd: 4, readable: false });
  await openRelay(input, output, RELAY_PORT, () => process.exit(0));
  return new ContainerNode(configuration).run();
}
