/** The nodes of one cluster: registers them, renews their leases, and loses them on request. */
import { Api, pause, type Tree, until } from '../../e2e/api.ts';
import { type Mirror, succeeded } from './mirror.ts';
import { isReady } from './site.ts';

export const POOL_SIZE = 3;
export const GRACE_SECONDS = 25;
const RENEW_MS = 4_000;
const LEASES = '/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases';
const CAPACITY = { cpu: '64', memory: '256Gi', pods: '2000' };

const microTime = (time: Date): string => time.toISOString().replace('Z', '000Z');

function readyStatus(): Tree {
  const now = new Date().toISOString();
  return { conditions: [{ type: 'Ready', status: 'True', lastHeartbeatTime: now, lastTransitionTime: now }] };
}

export class Nodes {
  /** Its own connections, so that a renewal waits for no other request. */
  readonly #api: Api;
  readonly #mirror: Mirror;
  /** When the last successful renewal was sent. */
  readonly #renewed = new Map<string, number>();
  readonly lost = new Set<string>();
  /** Nodes that were marked as not ready before their grace period was over. */
  readonly faults: string[] = [];
  #cutOff = false;
  #reachableSince = 0;

  constructor(kubeconfig: string, mirror: Mirror) {
    this.#api = new Api(kubeconfig);
    this.#mirror = mirror;
    mirror.listen('', (_, before, after) => {
      if (!before || !after || !isReady(before) || isReady(after)) return;
      const { name } = after.metadata;
      const silence = (Date.now() - Math.max(this.#renewed.get(name)!, this.#reachableSince)) / 1000;
      if (!this.lost.has(name) && silence < GRACE_SECONDS / 2)
        this.faults.push(`${name} was marked as not ready after ${silence} s of silence`);
    });
  }

  async addPool(pool: string): Promise<void> {
    for (let i = 0; i < POOL_SIZE; i++) {
      const name = `${pool}-${i}`;
      const metadata = { name, labels: { pool, 'kubernetes.io/hostname': name } };
      const status = { capacity: CAPACITY, allocatable: CAPACITY, ...readyStatus() };
      await succeeded(this.#api.post('/api/v1/nodes', { metadata, status }));
      // Upstream sees no renewal of a lease that it first saw without a time.
      const spec = { holderIdentity: name, leaseDurationSeconds: 40, renewTime: microTime(new Date()) };
      await succeeded(this.#api.post(LEASES, { metadata: { name }, spec }));
      this.#renewed.set(name, Date.now());
      void this.#renewForever(name);
    }
    await until(() => this.areUsable(pool), `the nodes of ${pool}`);
  }

  areUsable(pool: string): boolean {
    const usable = (node: Tree): boolean => node.metadata.labels.pool === pool && isReady(node) && !node.spec.taints;
    return this.#mirror.all('node').filter(usable).length === POOL_SIZE;
  }

  cutOff(): void {
    this.#cutOff = true;
    this.#reachableSince = Infinity;
  }

  /** The control plane is back, and the kubelets notice after a delay. */
  async reconnect(delayMs: number): Promise<void> {
    this.#reachableSince = Date.now();
    await pause(delayMs);
    this.#cutOff = false;
  }

  async #renewForever(name: string): Promise<void> {
    for (; ; await pause(RENEW_MS)) {
      // A failed renewal is repeated in the next round.
      if (!this.#cutOff && !this.lost.has(name)) await this.#renew(name).catch(() => {});
    }
  }

  async #renew(name: string): Promise<void> {
    const sent = new Date();
    await succeeded(this.#api.merge(`${LEASES}/${name}`, { spec: { renewTime: microTime(sent) } }));
    this.#renewed.set(name, sent.getTime());
    if (this.#mirror.all('node').some((node) => node.metadata.name === name && !isReady(node)))
      await this.#api.merge(`/api/v1/nodes/${name}/status`, { status: readyStatus() });
  }
}
