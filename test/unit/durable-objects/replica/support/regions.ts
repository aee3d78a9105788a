/**
 * The API server in three regions, each beside a real replica. On the fake clock only a hop between regions takes time, so
 * the clock counts the hops that a request makes in sequence.
 */

import { vi } from 'vitest';
import { keyspaceClient } from '../../../../../src/keyspace/connect.ts';
import { TenantMemory } from '../../../../../src/keyspace/routing/tenant-memory.ts';
import type { KeyspaceView } from '../../../../../src/keyspace/shared/view.ts';
import type { Bindings } from '../../../../../src/protocol/bindings.ts';
import { firstMembers } from '../../../../../src/protocol/groups/placement.ts';
import { type TestApp, testApp } from '../../../../support/app.ts';
import { storeOf } from '../../../../support/view.ts';
import { Objects, run, sleep } from './objects.ts';
import { at } from './tenant-shard.ts';

const HOP_MS = 50;

export class Regions {
  readonly objects: Objects;
  /** The Worker's calls, as `operation@replica`. */
  readonly calls: string[] = [];
  /** Replicas that the others' calls do not reach. Workers still do. */
  readonly lagging = new Set<number>();
  /** By the id of the replica beside it. */
  readonly apps = new Map<number, TestApp & Pick<KeyspaceView, 'passive'>>();
  /** Lets a test play a replica with other code. */
  rewrite: (operation: string, to: number) => string = (operation) => operation;
  readonly #env: Bindings;

  private constructor(locations: string) {
    this.#env = { GUNWALE_PLACEMENT: JSON.stringify(at(locations)) };
    this.objects = new Objects(this.#env);
    this.objects.transit = async (from, to) => {
      if (from !== undefined && from !== to) await sleep(HOP_MS);
    };
    this.objects.reaches = (_, to) => !this.lagging.has(to);
    vi.stubGlobal('IdentityTransformStream', TransformStream);
    // A task's delay must not count as a hop.
    vi.stubGlobal('scheduler', { wait: () => Promise.resolve() });
  }

  static async create(locations = 'wnam enam weur'): Promise<Regions> {
    vi.clearAllTimers();
    const regions = new Regions(locations);
    for (const id of [1, 2, 3]) await run(regions.#startWorker(id, firstMembers(at(locations))));
    return regions;
  }

  /** The round trips that `act` makes in sequence. */
  async roundTrips(act: () => Promise<unknown>): Promise<number> {
    await run(sleep(8 * HOP_MS));
    this.calls.length = 0;
    const started = Date.now();
    return Math.round((await run(act().then(() => Date.now() - started))) / HOP_MS) / 2;
  }

  /** Lets the replicas leave memory, and gives the region a new isolate. A region above 3 has no replica. */
  async coolDown(region: number): Promise<TestApp> {
    await run(sleep(20_000));
    for (const object of this.objects.values()) object.crash();
    return this.newIsolate(region);
  }

  async newIsolate(region: number): Promise<TestApp> {
    await run(this.#startWorker(region, [...this.objects.keys()], []));
    return this.apps.get(region)!;
  }

  async #startWorker(region: number, replicas: number[], namespaces = ['default']): Promise<void> {
    const { REPLICA } = this.objects.env(undefined, region);
    const getByName = (name: string) => {
      const stub = REPLICA!.getByName(name) as unknown as { call(...args: unknown[]): Promise<Uint8Array> };
      const to = Number(name.split('/')[2]);
      return {
        fetch: () => new Promise(() => undefined),
        call: (operation: string, ...rest: unknown[]) => {
          this.calls.push(`${operation}@${to}`);
          return stub.call(this.rewrite(operation, to), ...rest);
        },
      };
    };
    const tenant = { uid: 'default', replicas, together: false, shards: [], memory: new TenantMemory() };
    const open = keyspaceClient({ ...this.#env, REPLICA: { getByName } as never }, tenant, () => undefined);
    const keyspace = () => {
      const view = open();
      // There are no sockets. A replica starts a watch after the same confirmation as a read.
      view.records.watch = async ({ start }) => {
        if (start.type !== 'after') await view.records.get([], start.consistency);
        return { next: () => new Promise(() => undefined), progress: () => undefined, close: () => undefined };
      };
      return view;
    };
    const app = await testApp(namespaces, undefined, {}, { keyspace });
    const view = keyspace();
    this.apps.set(region, { ...app, keyspace: storeOf(view), passive: view.passive });
  }
}
