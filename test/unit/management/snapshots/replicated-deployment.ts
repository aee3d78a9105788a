/** A deployment over real Replica objects, for tests with fake timers. No control loops run. */

import { generateRootKey, operatorToken } from '../../../../src/apiserver/tenants/root-key.ts';
import type { Tenant } from '../../../../src/apiserver/tenants/tenant.ts';
import { IsolateDeployment } from '../../../../src/deployment/deployment.ts';
import { errorResponse, Router } from '../../../../src/deployment/router.ts';
import { keyspaceClient } from '../../../../src/keyspace/connect.ts';
import type { TenantUid } from '../../../../src/machinery/api/identity.ts';
import type { Bindings } from '../../../../src/protocol/bindings.ts';
import { tenantUidOf } from '../../../../src/protocol/groups/placement.ts';
import { Objects, run } from '../../durable-objects/replica/support/objects.ts';

const keep = (work: Promise<unknown>): void => void work.catch(() => undefined);

export class ReplicatedDeployment {
  /** By `TENANT/SHARD`. */
  readonly shards = new Map<string, Objects>();
  readonly env: Bindings;
  isolate: IsolateDeployment;

  constructor(bindings: Bindings = {}) {
    const getByName = (name: string, options?: never) => {
      const shard = name.slice(0, name.lastIndexOf('/'));
      if (!this.shards.has(shard)) this.shards.set(shard, new Objects(bindings));
      return this.shards.get(shard)!.env().REPLICA!.getByName(name, options);
    };
    const GUNWALE_PLACEMENT = JSON.stringify({ replicas: 3, locations: ['wnam'] });
    this.env = { GUNWALE_ROOT_KEY: generateRootKey(), GUNWALE_PLACEMENT, ...bindings, REPLICA: { getByName } as never };
    this.isolate = this.#newIsolate();
  }

  /** A tenant with keys and a directory entry, and no objects. */
  async create(name: string, settings: Record<string, unknown> = {}): Promise<Tenant> {
    const { system } = this.isolate;
    const tenant = this.isolate.open({ ...system.ref, name, uid: tenantUidOf(name) as TenantUid });
    await run(system.updateSettings((stored) => stored));
    await run(tenant.updateSettings((stored) => ({ ...stored, settings })));
    await run(this.isolate.publish(tenant.ref));
    return tenant;
  }

  /** Ends every object and the isolate. Only the replicas that `keeps` accepts keep their disks. */
  crash(keeps: (id: number, shard: string) => boolean): void {
    for (const [shard, objects] of this.shards)
      for (const [id, object] of objects) object.crash({ wipe: !keeps(id, shard) });
    this.isolate = this.#newIsolate();
  }

  async get(path: string, token?: string): Promise<Response> {
    const authorization = `Bearer ${token ?? (await operatorToken(this.env.GUNWALE_ROOT_KEY!))}`;
    const request = new Request(`https://test${path}`, { headers: { authorization } });
    return run(new Router(this.isolate).route(request).catch((error) => errorResponse(error, request)));
  }

  #newIsolate(): IsolateDeployment {
    const { env } = this;
    return new IsolateDeployment({
      env,
      keep,
      creations: { has: async () => false, add: async () => undefined },
      connect: (tenant) => keyspaceClient(env, tenant, keep),
      purge: () => Promise.reject(new Error('nothing is purged here')),
    });
  }
}
