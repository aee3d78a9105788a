import { expect } from 'vitest';
import type { Tenant } from '../../../../../src/apiserver/tenants/tenant.ts';
import { ClusterScheduler } from '../../../../../src/management/lifecycle/runs/scheduler.ts';
import { steps } from '../../../../../src/management/steps.ts';
import type { Store } from '../../../../../src/protocol/storage/keyspace.ts';
import type { Answer } from '../../../../support/app.ts';
import { bucketOver } from '../../snapshots/bucket.ts';
import { adminToken, CLUSTERS, Management, reconcileCluster } from '../support.ts';
import { enforceQuota, QUOTA } from './quota.ts';

export const SPEC: object = { settings: adminToken('t') };
/** The Secrets of cluster `a`, and those of the snapshot that is restored into it. */
export const ORIGINAL: Record<string, string> = { one: 'original', two: 'original' };
export const SAVED: Record<string, string> = { one: 'saved', three: 'saved' };

const NAMES = ['a', 'clone', 'fresh'];
/** Enough for the controller to pause long work after a few calls, and run its other steps. */
const MS_PER_CALL = 400;
const secretsOf = (name: string): string => `/clusters/${name}/api/v1/namespaces/default/secrets`;

/** A deployment in memory with the real Cluster controller, except for moves, which need replicas. */
export class World {
  readonly management: Management;
  readonly bucket = new Map<string, Buffer>();
  /** A snapshot with the Secrets `SAVED`. */
  file = '';
  uploadId = '';
  /** Whether clusters other than `fresh` are at their quota. */
  full = false;
  /** Runs before each storage call. */
  onCall: ((method: keyof Store) => unknown) | undefined;
  readonly #runs = new Map<string, Promise<unknown>>();
  #roles = 0;
  #empty: string[] = [];

  private constructor(management: Management) {
    this.management = management;
    const { env, storage } = management.deployment;
    env.SNAPSHOTS = bucketOver(this.bucket);
    const isFull = (uid: string): boolean =>
      this.full && ['a', 'clone'].includes(management.deployment.loaded(uid as never)?.ref.name ?? '');
    enforceQuota(storage, (uid) => (isFull(uid) ? QUOTA : 0));
    storage.intercept = (_, method) => {
      management.elapsedMs += MS_PER_CALL;
      return this.onCall?.(method);
    };
    this.restart();
  }

  static async start(): Promise<World> {
    const world = new World(await Management.start());
    await world.populate(SAVED);
    world.file = await (await world.management.fetch('GET', `${CLUSTERS}/a/snapshot`)).text();
    world.#roles = await world.#countRoles('a');
    await world.management.deployment.requestReconcile('a');
    await world.clear();
    world.#empty = await world.management.inventory();
    return world;
  }

  /** The controller loses its memory. */
  restart(): void {
    const { management } = this;
    management.scheduler = new ClusterScheduler(
      management.deployment,
      () => undefined,
      ({ name }) => this.#reconcile(name),
    );
  }

  async #reconcile(name: string): ReturnType<typeof reconcileCluster> {
    while (this.#runs.has(name)) await this.#runs.get(name);
    const { placement: _, ...others } = steps;
    const run = reconcileCluster(this.management.deployment, name, others).finally(() => this.#runs.delete(name));
    this.#runs.set(
      name,
      run.catch(() => undefined),
    );
    return run;
  }

  /** Lets the controller work on the clusters for which it is not already running, as it would while one run waits. */
  async reconcileOthers(): Promise<void> {
    for (const name of NAMES)
      for (let dueAt = 0; !this.#runs.has(name) && dueAt <= this.management.deployment.now().getTime() + 1_000;)
        ({ dueAt } = await this.#reconcile(name));
  }

  /** Runs the controller until it makes no call for `quietMs`. */
  async settle(quietMs = 1_000): Promise<void> {
    const { management } = this;
    for (let round = 0; round < 200; round++) {
      await management.settle(quietMs);
      if (management.scheduler.nextDue > management.deployment.now().getTime() + quietMs) return;
    }
    throw new Error('the controller does not come to rest');
  }

  /** Throws unless the request succeeds, or has one of the `tolerated` reasons. */
  async request(method: string, path: string, body?: unknown, ...tolerated: string[]): Promise<Answer['body']> {
    const response = await this.management.call(method, CLUSTERS + path, body);
    if (response.status >= 300 && !tolerated.includes(response.body.reason)) throw new Error(response.body.message);
    return response.body;
  }

  async populate(secrets: Record<string, string> = ORIGINAL): Promise<void> {
    await this.management.create('a', SPEC);
    for (const [name, value] of Object.entries(secrets))
      await this.management.change('POST', secretsOf('a'), { metadata: { name }, stringData: { value } }, 't');
  }

  async tenant(name: string): Promise<Tenant> {
    return (await this.management.deployment.find(name))!;
  }

  async keys(name: string, prefix: string): Promise<string[]> {
    const shard = this.management.deployment.storage.shards.get((await this.tenant(name)).ref.uid)!;
    return (await shard.list({ prefix, limit: 0, consistency: { type: 'any' } })).records.map(({ key }) => key);
  }

  async #countRoles(name: string): Promise<number> {
    return (await this.keys(name, '/registry/clusterroles/')).length;
  }

  /** What a client reads. Undefined if the cluster does not serve; one that does must be complete. */
  async secrets(name: string): Promise<Record<string, string> | undefined> {
    // The router paces its lookups of unknown names.
    if ((await this.management.deployment.find(name)) === undefined) return undefined;
    const { status, body } = await this.management.call('GET', secretsOf(name), undefined, 't');
    if (status === 404 || status === 503) return undefined;
    expect(status, body.message).toBe(200);
    expect(await this.#countRoles(name)).toBe(this.#roles);
    return Object.fromEntries(body.items.map((item: Answer['body']) => [item.metadata.name, atob(item.data.value)]));
  }

  async expectAtRest(name: string): Promise<void> {
    expect(await this.management.condition(name, 'Reconciled')).toMatchObject({ status: 'True', message: '' });
    const { state, interrupted } = (await (await this.tenant(name)).settings())!;
    expect([state, interrupted]).toEqual([undefined, undefined]);
    const unfinished = ['/gunwale/encrypt', '/gunwale/clone', '/gunwale/suspended', '/gunwale/restores/'];
    const keys = [...(await this.keys(name, '/gunwale/')), ...(await this.keys('system', '/gunwale/restores/'))];
    expect(keys.filter((key) => unfinished.some((prefix) => key.startsWith(prefix)))).toEqual([]);
  }

  async clear(): Promise<void> {
    this.full = false;
    this.onCall = undefined;
    for (const name of NAMES) await this.request('DELETE', `/${name}`, undefined, 'NotFound');
    await this.settle();
    this.bucket.clear();
  }

  async expectNothingLeft(): Promise<void> {
    expect(await this.management.inventory()).toEqual(this.#empty);
  }
}
