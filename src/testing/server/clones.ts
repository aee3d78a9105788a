/** The clones of a test's cluster. Each is a Cluster of the same deployment, with a port and a kubeconfig of its own. */

import { randomBytes } from 'node:crypto';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { MAX_SIMULATED_NODES } from '../../apiserver/config/fields/workloads.ts';
import { BOOTSTRAP_TOKEN_SECRET } from '../../apiserver/resources/controlled.ts';
import {
  CLUSTERS_PATH,
  type ClusterObject,
  type ClusterSpec,
  KEEP_NODES_ANNOTATION,
  TENANCY_VERSION,
} from '../../apiserver/tenants/cluster-resource.ts';
import { portableSettings } from '../../apiserver/tenants/settings.ts';
import { deleteCluster } from '../../cli/cluster/delete.ts';
import { untilNodesReady } from '../../cli/cluster/wait.ts';
import { Client, hasStatus } from '../../cli/shared/client.ts';
import type { LocalCluster } from '../../local/cluster.ts';
import { writePrivately } from '../../local/files/files.ts';
import { localUrl, OPERATOR_KUBECONFIG } from '../../local/kubeconfig/kubeconfig.ts';
import { connectionOf } from '../../local/kubeconfig/webhook.ts';
import type { Options } from '../../local/options.ts';
import type { Front } from '../../local/tls-proxy/front.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import type { ClusterAddress } from '../messages.ts';

const SYSTEM_SECRETS = '/api/v1/namespaces/kube-system/secrets';
const TOKENS = `${SYSTEM_SECRETS}?fieldSelector=type=${BOOTSTRAP_TOKEN_SECRET}`;
const WAIT = { wait: true, timeout: 600, needsHost: true };

/** As close as a Cluster comes to `default`, which has no limits and may call any address. */
const UNRESTRICTED: ClusterSpec = {
  limits: {
    storage: '8Gi',
    requestsPerSecond: 1_000_000,
    watches: 1_000_000,
    policySize: '48Mi',
    controllerWritesPerHour: 1_000_000_000,
    simulatedNodes: MAX_SIMULATED_NODES,
    auditBytesPerHour: '1Ti',
    ingressRequestsPerSecond: 1_000_000,
  },
  egress: { allow: ['0.0.0.0/0', '::/0'] },
};

interface Clone {
  front?: Front;
  /** The copies into and out of it, for which its removal waits. */
  copies: Promise<unknown>[];
}

export class Clones {
  readonly #server: LocalCluster;
  readonly #options: Options;
  readonly #folder: string;
  readonly #clones = new Map<string, Clone>();
  #client: Client | undefined;

  /** The kubeconfigs are written to `folder`. */
  constructor(server: LocalCluster, options: Options, folder: string) {
    this.#server = server;
    this.#options = options;
    this.#folder = folder;
  }

  get #system(): Client {
    this.#client ??= new Client(connectionOf('kubeconfig', join(this.#options.data, OPERATOR_KUBECONFIG)));
    return this.#client;
  }

  create(from: string): Promise<Omit<ClusterAddress, 'handle'>> {
    const name = `clone-${randomBytes(6).toString('hex')}`;
    const clone: Clone = { copies: [] };
    this.#clones.set(name, clone);
    const copy = this.#copy(from, name, clone);
    for (const each of [clone, this.#clones.get(from)]) each?.copies.push(copy);
    return copy.catch(async (error: unknown) => {
      await this.remove(name).catch(() => {});
      throw error;
    });
  }

  async remove(name: string): Promise<void> {
    const { front, copies = [] } = this.#clones.get(name) ?? {};
    await Promise.allSettled(copies);
    front?.close();
    rmSync(this.#kubeconfigOf(name), { force: true });
    await deleteCluster(this.#system, { name }, WAIT).catch((error: unknown) => {
      if (!hasStatus(error, 404)) throw error;
    });
    this.#clones.delete(name);
  }

  async removeAll(): Promise<void> {
    await Promise.all([...this.#clones.keys()].map((name) => this.remove(name)));
  }

  async #copy(from: string, name: string, clone: Clone): Promise<Omit<ClusterAddress, 'handle'>> {
    // A clone inherits no credentials. With all settings it accepts the same clients as its source.
    const { kubernetesVersion: _, ...settings } = portableSettings(this.#server.settings());
    const spec: ClusterSpec = { from, settings, ...UNRESTRICTED };
    const cluster = {
      apiVersion: TENANCY_VERSION,
      kind: 'Cluster',
      metadata: { name, annotations: { [KEEP_NODES_ANNOTATION]: 'true' } },
      spec,
    };
    await untilNodesReady(this.#system, await this.#system.json<ClusterObject>('POST', CLUSTERS_PATH, cluster), WAIT);
    clone.front = await this.#server.openPort(name);
    const url = localUrl(this.#options.bindAddress, clone.front.port);
    writePrivately(this.#kubeconfigOf(name), this.#server.kubeconfigFor(url));
    await this.#copyBootstrapTokens(from, name);
    return { name, url, kubeconfig: this.#kubeconfigOf(name) };
  }

  /** The server copies no credentials. */
  async #copyBootstrapTokens(from: string, to: string): Promise<void> {
    const adminOf = (name: string): Client => new Client(connectionOf('kubeconfig', this.#kubeconfigOf(name)));
    const source = from === 'default' ? this.#server.get(TOKENS) : adminOf(from).json('GET', TOKENS);
    for (const secret of ((await source) as { items: KubeObject[] } | undefined)?.items ?? [])
      await adminOf(to).json('POST', SYSTEM_SECRETS, {
        ...secret,
        metadata: { ...secret.metadata, resourceVersion: '' },
      });
  }

  #kubeconfigOf(name: string): string {
    return join(this.#folder, `${name}.kubeconfig`);
  }
}
