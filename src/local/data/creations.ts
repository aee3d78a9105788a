/** The record in `cluster.json` of the shards of `default` and `system` that have been created. */

import { existsSync } from 'node:fs';
import type { RequestListener } from 'node:http';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { MAIN, shardNames } from '../../keyspace/shared/shards.ts';
import { replicaName } from '../../protocol/groups/address.ts';
import type { CreationRequest } from '../../protocol/groups/creation.ts';
import { FOLDER_SHARDS_PATH, type FolderShardsRequest } from '../../protocol/groups/folder-shards.ts';
import { NODES_WANTED_PATH } from '../../protocol/services/node-host.ts';
import { KUBECONFIG } from '../kubeconfig/kubeconfig.ts';
import type { ProcessPlan } from '../process/layout.ts';
import { type ClusterRecord, noteMembers, readRecord, updateRecord } from './data-folder.ts';
import { LOOPS_NAMESPACE_KEY, objectFile, REPLICA_NAMESPACE_KEY } from './object-files.ts';

export const SYSTEM: string = `system/${MAIN}`;

const recordOf = (data: string): ClusterRecord => readRecord(join(data, 'cluster.json'));

/**
 * Returns what is on record, as `CLUSTER/SHARD`. Earlier releases kept no record, and drop it when they write the file, so
 * then it follows from what a start leaves behind. Call it before the kubeconfig is written.
 */
export function createdShards(data: string, plans: ProcessPlan[]): string[] {
  const record = recordOf(data);
  if (record.created !== undefined) return record.created;
  const isStored = (namespace: string, name: string): boolean =>
    plans.some(({ disk }) => existsSync(objectFile(disk, namespace, name)));
  const { uid } = record.tenant;
  const created: string[] = [];
  const hasServed = isStored(LOOPS_NAMESPACE_KEY, uid) || existsSync(join(data, KUBECONFIG));
  if (hasServed) created.push(...shardNames(record.shards).map((name) => `default/${name}`));
  // `system` is created on first use. If the other files are gone too, nothing tells that it never was.
  const isWiped = plans.every(({ owns }) =>
    owns.every((id) => !isStored(REPLICA_NAMESPACE_KEY, replicaName(uid, MAIN, id))),
  );
  if (isStored(LOOPS_NAMESPACE_KEY, 'system') || (hasServed && isWiped)) created.push(SYSTEM);
  updateRecord(data, { created });
  return created;
}

/** Returns whether the shard is on record afterwards. */
export function applyCreation(data: string, { tenant, shard, record, members }: CreationRequest): boolean {
  const { created = [], tenant: own } = recordOf(data);
  if (tenant !== own.uid && tenant !== 'system') throw new Error(`${tenant} is not a built-in cluster`);
  const entry = `${tenant === own.uid ? 'default' : 'system'}/${shard}`;
  if (!record) return created.includes(entry);
  if (!created.includes(entry)) updateRecord(data, { created: [...created, entry] });
  if (members !== undefined && entry === SYSTEM) updateRecord(data, { systemMembers: [...members] });
  else if (members !== undefined) noteMembers(data, shard, [...members]);
  return true;
}

/** Returns the shards that the folder names afterwards. */
function applyShards(data: string, { current }: FolderShardsRequest): ClusterRecord['shards'] {
  const { shards, firstShards = shards.map(({ name, resources }) => ({ name, resources })) } = recordOf(data);
  const kept = shards.filter(({ name }) => current?.includes(name) ?? true);
  if (kept.length < shards.length) updateRecord(data, { shards: kept, firstShards });
  return kept;
}

/** Serves the `CREATIONS` binding. */
export function creationsService(data: string, onNodesWanted: () => void = () => {}): RequestListener {
  return (request, response) => {
    if (request.url?.endsWith(NODES_WANTED_PATH)) return void response.end(onNodesWanted);
    const apply = (body: unknown): unknown =>
      request.url?.endsWith(FOLDER_SHARDS_PATH)
        ? applyShards(data, body as FolderShardsRequest)
        : applyCreation(data, body as CreationRequest);
    json(request)
      .then((body) => response.end(JSON.stringify(apply(body))))
      .catch((error: unknown) => response.writeHead(500).end(String(error)));
  };
}
