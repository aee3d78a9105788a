/** The node host inside `gunwale start`, `run` and `gunwale/testing`. */
import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterObject } from '../../apiserver/tenants/cluster-resource.ts';
import { NODES_ASKED_BY_ANNOTATION } from '../../apiserver/tenants/node-hosts.ts';
import { nodeFlags } from '../../local/flags/nodes.ts';
import { OPERATOR_KUBECONFIG } from '../../local/kubeconfig/kubeconfig.ts';
import { connectionOf } from '../../local/kubeconfig/webhook.ts';
import type { Options } from '../../local/options.ts';
import { oneLine } from '../../local/terminal.ts';
import { UsageError } from '../../local/usage.ts';
import { untilNodesReady } from '../cluster/wait.ts';
import { Client } from '../shared/client.ts';
import { clusterPath } from '../shared/management.ts';
import { Containers } from './containers.ts';
import type { Engine } from './engine.ts';
import { HostIdentity } from './identity.ts';
import { NodeImages } from './node-image.ts';
import { NodeHost } from './reconciler.ts';

export { findEngine } from './engine.ts';

/** For all clusters of the server together. */
const CAPACITY = 64;
/** A node reports its own failure much sooner, so this bounds only the build of its image. */
const WAIT_SECONDS = 3_600;

const CLEANUP_MS = 15_000;

export class LocalHost {
  readonly #options: Options;
  readonly #stop = new AbortController();
  readonly #host: NodeHost;
  readonly #ended: Promise<void>;
  /** While the start waits for the nodes of `default`, their failure is its error and not a warning. */
  #isStarting = false;

  constructor(options: Options, say: (line: string) => void, found?: Engine) {
    this.#options = options;
    const { 'node-image': image, 'node-engine': chosen } = nodeFlags.values(options);
    const identity = new HostIdentity(options.data, say);
    const { signal } = this.#stop;
    const runtime = new Containers({
      id: identity.id,
      findEngine: () => identity.engine(found ?? chosen),
      images: new NodeImages(image, { onLine: (line) => say(oneLine(line)), signal }),
      target: () => this.#system().target,
      mayHaveVolumes: () => identity.hasEngine,
      relays: true,
      isTemporary: options.isTemporary === true,
    });
    this.#host = new NodeHost({
      id: identity.id,
      capacity: CAPACITY,
      system: () => this.#system(),
      runtime,
      isFatal: () => false,
      inform: () => {},
      warn: (line, cluster) => (this.#isStarting && cluster === 'default') || say(oneLine(line)),
    });
    this.#ended = this.#host.run(signal);
  }

  /** The file changes with the root key. */
  #system(): Client {
    return new Client(connectionOf('kubeconfig', join(this.#options.data, OPERATOR_KUBECONFIG)));
  }

  /** Gives `default` the nodes of `--nodes`, and waits for them. Without that flag it keeps those that it has. */
  async applyFlags(signal: AbortSignal | undefined): Promise<void> {
    const { nodes } = nodeFlags.values(this.#options);
    const isSimulated = Boolean(this.#options.values['simulated-nodes']);
    if (nodes === undefined && !isSimulated) return;
    const [system, path] = [this.#system(), clusterPath('default')];
    const before = await system.json<ClusterObject>('GET', path);
    if (nodes === undefined && before.spec.nodes)
      throw new UsageError(
        '--simulated-nodes cannot be combined with the nodes of this data folder. --nodes 0 removes them and their volumes.',
      );
    if (nodes === undefined) return;
    this.#isStarting = true;
    const metadata = { annotations: { [NODES_ASKED_BY_ANNOTATION]: '' } };
    const cluster = await system.json<ClusterObject>('PATCH', path, { metadata, spec: { nodes } });
    try {
      // Until then, the condition may be that of the last start.
      await Promise.race([this.#host.nextSync(), ...(signal ? [once(signal, 'abort')] : [])]);
      await untilNodesReady(system, cluster, { timeout: WAIT_SECONDS, signal, isQuiet: true, needsHost: true });
    } catch (error) {
      // Otherwise every later start would try again. There is no data yet.
      if (!before.spec.nodes) await this.#withdrawNodes().catch(() => undefined);
      throw error;
    }
    this.#isStarting = false;
  }

  async #withdrawNodes(): Promise<void> {
    await this.#system().json('PATCH', clusterPath('default'), { spec: { nodes: 0 } });
    await Promise.race([this.#host.nextSync(), sleep(CLEANUP_MS, undefined, { ref: false })]);
  }

  async stop(): Promise<void> {
    this.#stop.abort();
    await this.#ended;
  }
}
