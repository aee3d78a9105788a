import { ShardMove } from '../../../../../src/keyspace/admin/move.ts';
import { Client } from '../../../../../src/keyspace/client/client.ts';
import { type Route, routeTo } from '../../../../../src/keyspace/routing/route.ts';
import type { ShardRef } from '../../../../../src/keyspace/routing/tenant-routes.ts';
import { RUNTIME } from '../../../../../src/keyspace/shared/dependencies.ts';
import type { Bindings } from '../../../../../src/protocol/bindings.ts';
import type { Members } from '../../../../../src/protocol/groups/members.ts';
import {
  firstMembers,
  type Location,
  type Placement,
  tenantUidOf,
} from '../../../../../src/protocol/groups/placement.ts';
import { PLAIN_META } from '../../../../../src/protocol/storage/keyspace.ts';
import { Objects } from './objects.ts';

/** One replica in each of the locations. */
export function at(text: string): Placement {
  const locations = text.split(' ') as Location[];
  return { replicas: locations.length as Placement['replicas'], locations };
}

/** A managed tenant's shard. Every route is that of a new isolate which knows only the first members. */
export class TenantShard {
  readonly objects: Objects;
  readonly ref: ShardRef;
  readonly written: string[] = [];
  #writer: Client | undefined;

  constructor(locations: string, bindings?: Bindings) {
    const placement = at(locations);
    this.objects = new Objects(bindings);
    this.ref = { uid: tenantUidOf('test'), placement, members: firstMembers(placement) };
  }

  route(env: Bindings = this.objects.env()): Route {
    const { uid, members, placement } = this.ref;
    return routeTo(env, uid, 'main', members, { placement });
  }

  client(reads?: 'passive'): Client {
    return new Client(this.route(), RUNTIME, reads);
  }

  async write(bytes = 1, ttlSeconds?: number): Promise<void> {
    const key = `/registry/a/${1000 + this.written.length}`;
    const put = { type: 'put', key, value: new Uint8Array(bytes), meta: PLAIN_META, ttlSeconds } as const;
    this.#writer ??= this.client();
    const { ok } = await this.#writer.propose({ conditions: [{ type: 'absent', key }], operations: [put] });
    if (!ok) throw new Error(`${key} was written twice`);
    this.written.push(key);
  }

  async keys(reads?: 'passive'): Promise<string[]> {
    const page = await this.client(reads).list({
      prefix: '/registry/a/',
      limit: 0,
      consistency: { type: 'linearizable' },
    });
    return page.records.map(({ key }) => key);
  }

  async move(locations: string, env?: Bindings, replaceThrough?: number): Promise<Members> {
    const move = new ShardMove(this.route(env), RUNTIME);
    await move.begin(this.ref.placement, at(locations), replaceThrough);
    const { members, pending } = await move.advance(Date.now() + 30_000);
    if (pending !== undefined) throw new Error(`still ${pending}`);
    await move.finish(members);
    return members;
  }

  /** Stops a move for good before its `count`th call that changes anything. False if the move ends first. */
  crashMove(locations: string, count: number): Promise<boolean> {
    const { promise, resolve, reject } = Promise.withResolvers<boolean>();
    let calls = 0;
    const env = this.objects.env((operation, body) => {
      const reads = operation === 'get' || /"(show|peek)"/.test(new TextDecoder().decode(body));
      if (!reads) calls++;
      if (calls < count) return;
      resolve(true);
      throw new Error('crashed');
    });
    this.move(locations, env).then(() => resolve(false), reject);
    return promise;
  }
}
