import { afterEach, beforeEach, vi } from 'vitest';
import { LayoutStore } from '../../../../../src/keyspace/admin/layout-store.ts';
import { ShardMembers } from '../../../../../src/keyspace/admin/members.ts';
import { ShardRecovery } from '../../../../../src/keyspace/admin/recovery.ts';
import { Client } from '../../../../../src/keyspace/client/client.ts';
import { type Route, routeTo } from '../../../../../src/keyspace/routing/route.ts';
import { RUNTIME } from '../../../../../src/keyspace/shared/dependencies.ts';
import type { Bindings } from '../../../../../src/protocol/bindings.ts';
import type { Members } from '../../../../../src/protocol/groups/members.ts';
import { run } from './objects.ts';
import { TenantShard } from './tenant-shard.ts';

export function useFakeWorld(): void {
  beforeEach(() => {
    vi.useFakeTimers();
    vi.spyOn(console, 'error').mockImplementation(() => undefined);
    let seed = 1;
    vi.spyOn(Math, 'random').mockImplementation(() => {
      seed = (seed * 48_271) % 2_147_483_647;
      return seed / 2_147_483_647;
    });
  });
  afterEach(() => {
    vi.useRealTimers();
    vi.restoreAllMocks();
  });
}

/** A shard whose creation is on record, with one slot per replica and no layout until it is moved. */
export class RepairedShard extends TenantShard {
  #existed = false;

  static async create(locations = 'wnam enam weur'): Promise<RepairedShard> {
    vi.clearAllTimers();
    const shard = new RepairedShard(locations, { GUNWALE_REPLICA_SLOTS: String(locations.split(' ').length) });
    await run(shard.write());
    shard.#existed = true;
    return shard;
  }

  override route(env: Bindings = this.objects.env()): Route {
    const { uid, members, placement } = this.ref;
    return routeTo(env, uid, 'main', members, { placement, existed: async () => this.#existed });
  }

  members(env?: Bindings): ShardMembers {
    const route = this.route(env);
    return new ShardMembers(route, RUNTIME, new LayoutStore(new Client(route, RUNTIME)));
  }

  async replace(id: number, env?: Bindings): Promise<Members> {
    const { done, phase, members } = await run(this.members(env).replace(id, Date.now() + 60_000));
    if (!done) throw new Error(`still ${phase}`);
    return members;
  }

  /** Release f110e01 only retired a replaced replica of a shard without a layout. */
  withoutPurges(): Bindings {
    return this.objects.env((operation) => {
      if (operation === 'purge') throw new Error('not sent');
    });
  }

  wipe(...ids: number[]): void {
    for (const id of ids) this.objects.get(id)?.crash({ wipe: true });
  }

  restart(): void {
    for (const object of this.objects.values()) object.crash();
  }

  setUnreachable(unreachable: boolean, ...ids: number[]): void {
    for (const id of ids) this.objects.get(id)!.unreachable = unreachable;
  }

  recovery(env?: Bindings): ShardRecovery {
    return new ShardRecovery(this.route(env), RUNTIME);
  }

  /** What the command does. */
  async recover(env?: Bindings): Promise<Members> {
    const { action, survivor } = await this.recovery(env).plan();
    const recovery = this.recovery(env);
    if (action === 'recover') await recovery.force(survivor!);
    const { members, pending } = await recovery.advance(Date.now() + 60_000);
    if (pending !== undefined) throw new Error(`still ${pending}`);
    return members;
  }
}
