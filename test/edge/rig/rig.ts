/**
 * A cluster deployed on a model of Cloudflare; see test/edge/README.md. Each rule is implemented in platform/ or
 * runtime/, beside the address of the page that documents it. In the folder above, rules.feature.slow.ts and
 * limit-rules.feature.slow.ts show each firing.
 *
 * Cloudflare does not publish how it counts call depth. Here a Worker request and an alarm have depth 1, an object has
 * the depth of its newest incoming call, and WebSocket messages change nothing.
 *
 * Where the model departs from Cloudflare, besides what that README lists:
 * - Memory is sampled, so a short peak can be missed. CPU time includes the rig's wrapper.
 * - An injected error never reaches the object.
 * - A cluster's own isolate is never evicted, has no limit on connections, and its CPU time is not billed. Nor are
 *   the WebSockets that it passes between a client and an agent.
 * - Module state survives an object's restart. `redeploy` closes all sockets, even in a deferred update.
 * - Namespaces offer only `getByName` and `jurisdiction`. Storage rules cover `storage.sql` and `storage.kv`.
 * - R2 has no latency or billing.
 */

import { randomUUID, X509Certificate } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { generateRootKey, operatorToken } from '../../../src/apiserver/tenants/root-key.ts';
import { openEgress } from '../../../src/egress/index.ts';
import { lockFolder } from '../../../src/local/data/folder-lock.ts';
import { writePrivately } from '../../../src/local/files/files.ts';
import { kubeconfig, operatorKubeconfig } from '../../../src/local/kubeconfig/kubeconfig.ts';
import { type ClusterKeys, clusterKeys } from '../../../src/local/pki/certificates.ts';
import { replicaName } from '../../../src/protocol/groups/address.ts';
import type { Placement } from '../../../src/protocol/groups/placement.ts';
import { decodeResponse } from '../../../src/protocol/wire/messages.ts';
import type { ReplicaStatus } from '../../support/replica-status.ts';
import { type Bundle, buildBundle } from './bundle.ts';
import { DEFAULT_REGIONS, type FetchOptions, Platform, type PlatformOptions } from './platform/index.ts';

export interface RigOptions extends PlatformOptions {
  /** Default: any free port. */
  port?: number;
  /** Default: a temporary folder that `stop` deletes. */
  data?: string;
  /** Default: three replicas, spread over the regions. */
  placement?: Placement;
  /** Top-level fields of the Worker's configuration. */
  settings?: object;
  /** `false` deploys the Worker and sends it no request. */
  provision?: boolean;
  /** Passes the settings in GUNWALE_CONFIG and sets no root key. */
  legacyConfig?: boolean;
  /** With `legacyConfig`: sets a root key as well, as `npm start` does. */
  withRootKey?: boolean;
  /** Deploys with exactly these variables and secrets, without an egress service, and sends no request. */
  bindings?: Record<string, string>;
  /** Binds an R2 bucket for scheduled snapshots. */
  bucket?: boolean;
  /** As `gunwale deploy --isolate-clusters`. Default: whether EDGE_ISOLATE_CLUSTERS is set. */
  isolateClusters?: boolean;
  /** As `gunwale deploy --ingress-domain`, with the rig's port. The edge's certificate covers `*.DOMAIN`. */
  ingressDomain?: string;
  /** Bundles by name. Every party starts on the first. Default: this checkout's. */
  versions?: Record<string, Bundle>;
}

const CLUSTER = 'default';
const ROOT_KEY_FILE = 'edge-root-key';
const READY_TIMEOUT_MS = 120_000;

export class Rig extends Platform {
  adminToken = '';
  operatorToken = '';
  readonly rootKey = readFileSync(join(this.data, ROOT_KEY_FILE), 'utf8');
  readonly caFile = join(this.data, 'pki/ca.crt');
  readonly kubeconfig = join(this.data, 'kubeconfig');
  readonly operatorKubeconfig = join(this.data, 'operator.kubeconfig');
  readonly #resources: AsyncDisposableStack;

  constructor(data: string, keys: ClusterKeys, options: RigOptions, resources: AsyncDisposableStack) {
    super(data, keys, options);
    this.#resources = resources;
    resources.defer(() => super.stop());
  }

  /** Sends a request, by default as the administrator unless it names a `host`. */
  override fetch(path: string, options: FetchOptions = {}): Promise<Response> {
    const { token = options.host === undefined ? this.adminToken : null } = options;
    return super.fetch(path, { ...options, token });
  }

  /** Creates or updates the cluster as `gunwale deploy` does, and waits until it is ready. */
  async provision(settings: object = {}, replace = false): Promise<void> {
    const body = { settings: { serverCA: this.ca, ...settings }, ...(replace && { replace }) };
    const path = `/gunwale/v1/clusters/${CLUSTER}`;
    const text = await this.#retry(path, { method: 'PUT', token: this.operatorToken, body });
    this.adminToken = (JSON.parse(text) as { adminToken: string }).adminToken;
    await this.ready();
  }

  /** Waits for `/readyz`, then writes the kubeconfigs. */
  async ready(): Promise<void> {
    await this.#retry('/readyz', {});
    writePrivately(this.operatorKubeconfig, await operatorKubeconfig(this.url, this.ca, this.rootKey));
    writePrivately(this.kubeconfig, kubeconfig(this.url, this.ca, { token: this.adminToken }));
  }

  /** Loads the replica if it is not in memory. The call is not counted and does not change its depth. */
  async callReplica(
    id: number,
    operation: string,
    body: Uint8Array = new Uint8Array(),
    tenant = CLUSTER,
  ): Promise<Uint8Array> {
    const object = this.directory.named(replicaName(tenant, 'main', id));
    const isolates = await this.isolates();
    return Uint8Array.from(await isolates.send(object.isolate, 'call', { object, operation, body: [...body] }));
  }

  async replicaStatus(id: number, tenant = CLUSTER): Promise<ReplicaStatus> {
    const { status, payload } = decodeResponse(await this.callReplica(id, 'status', undefined, tenant));
    if (status !== 'ok') throw new Error(`Replica ${id} responded with ${status}.`);
    return JSON.parse(new TextDecoder().decode(payload));
  }

  override stop(): Promise<void> {
    return this.#resources.disposeAsync();
  }

  /** Repeats a request while it fails with 5xx. Uses the first isolate, so that the others stay cold. */
  async #retry(path: string, options: FetchOptions): Promise<string> {
    for (const deadline = Date.now() + READY_TIMEOUT_MS; ; await sleep(500)) {
      const response = await this.fetch(path, { ...options, isolate: 0 });
      const text = await response.text();
      if (response.ok) return text;
      if (response.status >= 500 && Date.now() < deadline) continue;
      const logs = this.logs.slice(-5).map(({ message }) => message);
      throw new Error([`${path}: ${response.status} ${text}`, ...logs].join('\n'));
    }
  }
}

/** Resolves when the cluster is ready. If it rejects, nothing is left running. */
export async function startRig(options: RigOptions = {}): Promise<Rig> {
  const resources = new AsyncDisposableStack();
  try {
    return await start(options, resources);
  } catch (error) {
    await resources.disposeAsync();
    throw error;
  }
}

async function start(options: RigOptions, resources: AsyncDisposableStack): Promise<Rig> {
  const scratch = temporaryFolder(resources);
  const data = options.data ?? join(scratch, 'data');
  prepareDataFolder(data);
  resources.use(await lockFolder(data));
  const keys = await edgeKeys(join(data, 'pki'), options.ingressDomain);
  // Their watches would never begin, and they compress unasked. Neither is what a test of an earlier release is about.
  const lacksPadding = Object.values(options.versions ?? {}).some((bundle) => bundle.lacksPadding);
  const rig = new Rig(
    data,
    keys,
    { ...(lacksPadding && { heldBytes: 0, replacesAcceptEncoding: false }), ...options },
    resources,
  );
  rig.operatorToken = await operatorToken(rig.rootKey);
  await rig.listen(options.port ?? 0);
  const { isolateClusters = Boolean(process.env.EDGE_ISOLATE_CLUSTERS) } = options;
  const versions = options.versions ?? { current: await buildBundle(undefined, isolateClusters) };
  const ingress = options.ingressDomain && {
    GUNWALE_INGRESS_DOMAIN: `${options.ingressDomain}:${new URL(rig.url).port}`,
  };
  if (options.bindings) {
    await rig.deploy({ versions, bindings: { ...ingress, ...options.bindings } });
    return rig;
  }
  const [egress, egressKey] = [join(scratch, 'egress.sock'), randomUUID()];
  resources.adopt(await openEgress(egress, egressKey), (service) => service.close());
  if (options.legacyConfig) rig.adminToken = randomUUID();
  await rig.deploy({
    versions,
    egress,
    bucket: options.bucket,
    bindings: { ...clusterBindings(rig, keys, options), ...ingress, EGRESS_KEY: egressKey },
  });
  if (options.provision !== false) await (options.legacyConfig ? rig.ready() : rig.provision(options.settings, true));
  return rig;
}

/** Keeps the names of a certificate that was generated beforehand. */
async function edgeKeys(folder: string, ingressDomain: string | undefined): Promise<ClusterKeys> {
  const keys = await clusterKeys(folder, ['localhost', '127.0.0.1']);
  if (ingressDomain === undefined) return keys;
  const entries = new X509Certificate(keys.server.cert).subjectAltName!.split(', ');
  const names = entries.map((entry) => entry.slice(entry.indexOf(':') + 1));
  return clusterKeys(folder, [...new Set([...names, `*.${ingressDomain}`])]);
}

function clusterBindings(rig: Rig, keys: ClusterKeys, options: RigOptions): Record<string, string> {
  const placement = options.placement ?? { replicas: 3, locations: (options.regions ?? DEFAULT_REGIONS).slice(0, 3) };
  const placed = { GUNWALE_PLACEMENT: JSON.stringify(placement) };
  if (!options.legacyConfig) return { ...placed, GUNWALE_ROOT_KEY: rig.rootKey };
  const { staticTokens = '', ...settings }: { staticTokens?: string } = options.settings ?? {};
  const config = {
    tenant: { uid: CLUSTER, name: CLUSTER, replicas: Array.from({ length: placement.replicas }, (_, i) => i + 1) },
    serverCA: rig.ca,
    serviceAccountKeys: keys.serviceAccount,
    staticTokens: `${rig.adminToken},kubernetes-admin,kubernetes-admin,system:masters\n${staticTokens}`,
    ...settings,
  };
  return {
    ...placed,
    GUNWALE_CONFIG: JSON.stringify(config),
    ...(options.withRootKey && { GUNWALE_ROOT_KEY: rig.rootKey }),
  };
}

/** Also deleted when the process exits first, which Miniflare makes it do on a signal. */
function temporaryFolder(resources: AsyncDisposableStack): string {
  const folder = mkdtempSync(join(tmpdir(), 'gunwale-edge-'));
  const remove = () => {
    process.off('exit', remove);
    rmSync(folder, { recursive: true, force: true });
  };
  process.on('exit', remove);
  resources.defer(remove);
  return folder;
}

function prepareDataFolder(data: string): void {
  if (existsSync(join(data, ROOT_KEY_FILE))) return;
  mkdirSync(data, { recursive: true, mode: 0o700 });
  if (readdirSync(data).length > 0)
    throw new Error(`${data} is not empty and is not a data folder of the edge rig: choose another with --data.`);
  writePrivately(join(data, '.gitignore'), '*\n');
  writePrivately(join(data, ROOT_KEY_FILE), generateRootKey());
}
