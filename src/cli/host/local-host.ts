/** The node host inside `gunwale start`, `run` and `gunwale/testing`. */
import { once } from 'node:events';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterObject } from '../../apiserver/tenants/cluster-resource.ts';
import { LOCAL_HOST, NODES_ASKED_BY_ANNOTATION } from '../../apiserver/tenants/node-hosts.ts';
import { readAuthorities } from '../../local/flags/node-settings.ts';
import { givenNodeSettings, nodeFlags } from '../../local/flags/nodes.ts';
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

export { findNodeEngine } from './engine.ts';

/** For all clusters of the server together. */
const CAPACITY = 64;
/** A node reports its own failure much sooner, so this bounds only the build of its image. */
const WAIT_SECONDS = 3_600;

const CLEANUP_MS = 15_000;

export class LocalHost {
  readonly #options: Options;
  readonly #say: (line: string) => void;
  readonly #stop = new AbortController();
  readonly #host: NodeHost;
  readonly #ended: Promise<void>;
  /** While the start waits for the nodes of `default`, their failure is its error and not a warning. */
  #isStarting = false;

  constructor(options: Options, say: (line: string) => void, found?: Engine) {
    [this.#options, this.#say] = [options, say];
    const { 'node-engine': chosen, 'node-volumes': choice } = nodeFlags.values(options);
    const identity = new HostIdentity(options.data, say, choice);
    const given = givenNodeSettings(options);
    const settings = identity.rememberSettings(given);
    const restored = Object.entries(settings).filter(([name]) => !(name in given));
    const flags = restored.flatMap(([name, value]) => [value].flat().map((one) => `--${name}=${one}`));
    if (flags.length > 0) say(oneLine(`The nodes keep ${flags.join(' ')}. An empty value removes a setting.`));
    const { signal } = this.#stop;
    const runtime = new Containers({
      record: identity,
      settings,
      findEngine: () => identity.engine(found ?? chosen),
      images: new NodeImages(settings['node-image'], {
        onLine: (line) => say(oneLine(line)),
        signal,
        authorities: () => readAuthorities(settings['node-ca']),
      }),
      target: () => this.#system().target,
      mayHaveVolumes: () => identity.hasEngine,
      isLocal: true,
      signal,
      inform: say,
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

  /** Gives `default` the nodes of `--nodes`, or else keeps those that it has, and waits for them. */
  async applyFlags(signal: AbortSignal | undefined): Promise<void> {
    const { nodes } = nodeFlags.values(this.#options);
    const [system, path] = [this.#system(), clusterPath('default')];
    const before = await system.json<ClusterObject>('GET', path);
    if (nodes === undefined) {
      if (!before.spec.nodes) return;
      if (this.#options.values['simulated-nodes'])
        throw new UsageError(
          '--simulated-nodes cannot be combined with the nodes of this data folder. --nodes 0 removes them and their volumes.',
        );
      // The API must stay within reach of someone whose engine is broken.
      return this.#untilReady(before, signal, false).catch((error: Error) => {
        if (!signal?.aborted) this.#say(oneLine(`Warning: the server starts without its nodes. ${error.message}`));
      });
    }
    const metadata = { annotations: { [NODES_ASKED_BY_ANNOTATION]: '' } };
    const cluster = await system.json<ClusterObject>('PATCH', path, { metadata, spec: { nodes } });
    try {
      await this.#untilReady(cluster, signal, true);
    } catch (error) {
      // Otherwise every later start would try again. There is no data yet.
      if (!before.spec.nodes) await this.#withdrawNodes().catch(() => undefined);
      throw error;
    }
  }

  /** Unless `isAsked`, it does not wait for the nodes of another host. */
  async #untilReady(cluster: ClusterObject, signal: AbortSignal | undefined, isAsked: boolean): Promise<void> {
    this.#isStarting = true;
    try {
      // Until then, the condition may be that of the last start.
      await Promise.race([this.#host.nextSync(), ...(signal ? [once(signal, 'abort')] : [])]);
      if (isAsked || cluster.status?.nodeHost?.name === LOCAL_HOST)
        await untilNodesReady(this.#system(), cluster, {
          timeout: WAIT_SECONDS,
          signal,
          isQuiet: true,
          needsHost: true,
        });
    } finally {
      this.#isStarting = false;
    }
  }

  async #withdrawNodes(): Promise<void> {
    await this.#system().json('PATCH', clusterPath('default'), { spec: { nodes: 0 } });
    await Promise.race([this.#host.nextSync(), sleep(CLEANUP_MS, undefined, { ref: false })]);
  }

  /** `force` ends the pods at once. The death of the launcher, whose reason is SIGKILL, is no such request. */
  async stop(force?: AbortSignal): Promise<void> {
    this.#stop.abort();
    const hurry = (): void => {
      if (force?.aborted && force.reason !== 'SIGKILL') this.#host.hurry();
    };
    hurry();
    force?.addEventListener('abort', hurry);
    await this.#ended;
  }
}
