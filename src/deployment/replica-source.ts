/** A cluster as its surviving replicas have it, for when no quorum can be had. Nothing here writes. */

import { readRef } from '../apiserver/tenants/directory.ts';
import { DataKeys } from '../apiserver/tenants/encryption/data-keys.ts';
import { encryptingKeyspace } from '../apiserver/tenants/encryption/keyspace.ts';
import { shardsOf } from '../apiserver/tenants/settings-source.ts';
import type { TenantRef } from '../apiserver/tenants/tenant.ts';
import { MembershipError } from '../keyspace/admin/members.ts';
import { type RecoveryPlan, ShardRecovery } from '../keyspace/admin/recovery.ts';
import { ReplicaReader } from '../keyspace/admin/replica-reader.ts';
import type { Route } from '../keyspace/routing/route.ts';
import { routeOf } from '../keyspace/routing/tenant-routes.ts';
import { RUNTIME } from '../keyspace/shared/dependencies.ts';
import { MAIN, Placement, type ShardSpec } from '../keyspace/shared/shards.ts';
import { badRequest } from '../machinery/status/status.ts';
import type { ObjectSource } from '../management/snapshots/reader.ts';
import { type Keyspace, SETTINGS_KEY } from '../protocol/storage/keyspace.ts';
import type { ShardOrigin } from '../protocol/storage/replica-view.ts';
import type { IsolateDeployment } from './deployment.ts';
import type { TenantRuntime } from './runtime.ts';

export interface ReplicaSource extends ObjectSource {
  origins: ShardOrigin[];
  /** Decrypts. Only `get` and `list` work. */
  keyspace(): Keyspace;
}

const STATES = { missing: 'has no data', removed: 'was removed', unreachable: 'is unreachable or damaged' };

function unsupported(): never {
  throw new TypeError('a single replica can only be read');
}

const readOnly = (get: Keyspace['get'], list: Keyspace['list']): Keyspace => ({
  get,
  list,
  propose: unsupported,
  watch: unsupported,
});

interface Survey extends RecoveryPlan {
  route: Route;
}

async function survey({ env }: IsolateDeployment, runtime: TenantRuntime, side?: ShardSpec): Promise<Survey> {
  const route = routeOf(env, { ...runtime.shards(), shards: side ? [side] : [], create: false }, side?.name ?? MAIN)!;
  const plan = await new ShardRecovery(route, RUNTIME).plan().catch((error: unknown) => {
    throw error instanceof MembershipError ? badRequest(error.message) : error;
  });
  return { ...plan, route };
}

/** A replica that has joined and received nothing knows no voters. */
const withData = ({ replicas }: Survey): number[] =>
  replicas.filter(({ standing }) => standing?.voters.length).map(({ id }) => id);

function requireData({ name }: TenantRef, found: Survey, id: number | undefined): void {
  const usable = withData(found);
  if (usable.length === 0) throw badRequest(`no reachable replica of cluster ${name} has data`);
  if (id === undefined || usable.includes(id)) return;
  const state = found.replicas.find((replica) => replica.id === id)?.state;
  const why = state === undefined ? 'is not a member' : STATES[state === 'intact' ? 'missing' : state];
  throw badRequest(`replica ${id} of cluster ${name} ${why}; replicas with data: ${usable.join(', ')}`);
}

/** Without `id`, and in a further shard where that replica has no data, it reads the most advanced one. Throws 400. */
export async function openReplicaSource(
  deployment: IsolateDeployment,
  runtime: TenantRuntime,
  id?: number,
): Promise<ReplicaSource> {
  const open = (found: Survey): Promise<ReplicaReader> | undefined => {
    const chosen = withData(found).find((each) => each === id) ?? found.survivor;
    return chosen === undefined ? undefined : ReplicaReader.open(found.route, chosen);
  };
  const home = await survey(deployment, runtime);
  requireData(runtime.ref, home, id);
  const main = (await open(home))!;
  const [record] = (await main.get([SETTINGS_KEY])).records;
  if (record === undefined && runtime.source.needsRecord)
    throw badRequest(`replica ${main.id} of cluster ${runtime.ref.name} has no data`);
  const settings = record && (await runtime.decrypt(record));
  const shards = shardsOf(runtime.source, settings);
  const sides = await Promise.all(shards.map((side) => survey(deployment, runtime, side)));
  const [surveys, readers] = [
    [home, ...sides],
    [main, ...(await Promise.all(sides.map(open)))],
  ];
  const placement = new Placement(shards);
  const nothing = { records: [], revision: 0, policyRevision: 0, more: false };
  const stored = readOnly(
    async (keys) => readers[placement.of(keys[0] ?? '')]?.get(keys) ?? nothing,
    async (request) => readers[placement.of(request.prefix)]?.list(request) ?? nothing,
  );
  // The isolate's cached keys may be newer than this replica, and lack those that it needs.
  const dataKeys = new DataKeys(async () => settings?.encryption);
  dataKeys.note(record);
  const keyspace = encryptingKeyspace(stored, dataKeys);
  return {
    ref: runtime.ref,
    source: runtime.source,
    origins: readers.map((reader, i) => ({
      shard: surveys[i]!.route.shard,
      replica: reader && { ...reader.view, id: reader.id, mostAdvanced: surveys[i]!.survivor! },
    })),
    config: () => runtime.configOf(settings),
    settings: async () => settings,
    keyspace: () => keyspace,
  };
}

/** A cluster's directory entry, as the most advanced replica of `system` has it. */
export async function findInSurvivor(deployment: IsolateDeployment, name: string): Promise<TenantRef | undefined> {
  const found = await survey(deployment, deployment.systemRuntime);
  requireData(deployment.system.ref, found, undefined);
  const reader = await ReplicaReader.open(found.route, found.survivor!);
  return readRef(
    readOnly((keys) => reader.get(keys), unsupported),
    name,
  );
}
