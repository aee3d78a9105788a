/** Writes copied objects into a cluster that serves no clients, with the records and work that they imply. */

import { decodeProtectedHeader } from 'jose';
import { bootstrapObjects } from '../../apiserver/bootstrap/objects.ts';
import { rootCA } from '../../apiserver/config/agents.ts';
import type { Config } from '../../apiserver/config/index.ts';
import { quotaMark } from '../../apiserver/policy/quota-marks.ts';
import { specOf } from '../../apiserver/registry/services/fields.ts';
import { nodePortsOf } from '../../apiserver/registry/services/node-ports.ts';
import { TOKEN_SECRET } from '../../apiserver/resources/controlled.ts';
import { portKey } from '../../apiserver/resources/keys.ts';
import { ttlOf, workOfPut } from '../../apiserver/resources/meta.ts';
import { workloadWork } from '../../apiserver/resources/workload-triggers/index.ts';
import type { Tenant } from '../../apiserver/tenants/tenant.ts';
import { visitPage } from '../../keyspace/shared/single-page.ts';
import type { ShardView } from '../../keyspace/shared/view.ts';
import { mapOf, text } from '../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../machinery/api/object.ts';
import { ENCRYPTION_OVERHEAD } from '../../protocol/storage/encrypted-value.ts';
import { putJson } from '../../protocol/storage/json-record.ts';
import {
  compactEveryShard,
  type Operation,
  REGISTRY_PREFIX,
  type StoredRecord,
} from '../../protocol/storage/keyspace.ts';
import { MAX_VALUE } from '../../protocol/storage/value-limit.ts';
import type { Steps } from '../../util/steps.ts';
import { builtinAt, type Entry, encodeEntry } from './entries.ts';
import { isBootstrapToken } from './reader.ts';

/** What writing one part takes, as bytes, text, tree, records and proposal. */
export const PART_MEMORY: number = 16 << 20;
const BATCH = { bytes: 1 << 20, operations: 1_000 };
const ROOT_CA = /^\/registry\/configmaps\/[^/]+\/kube-root-ca\.crt$/;

/** Fields that describe the server, taken from the target's own bootstrap objects. */
const SERVER_FIELDS: Readonly<Record<string, (own: JsonObject, copied: JsonObject) => JsonObject>> = {
  '/registry/configmaps/kube-system/extension-apiserver-authentication': ({ data }) => ({ data }),
  '/registry/services/endpoints/default/kubernetes': ({ subsets }) => ({ subsets }),
  '/registry/endpointslices/default/kubernetes': ({ endpoints, ports }) => ({ endpoints, ports }),
  '/registry/services/specs/default/kubernetes': (own, { spec }) => ({
    spec: { ...mapOf(spec), ports: mapOf(own.spec).ports },
  }),
};

export type Commit = (operations: Operation[]) => Promise<unknown>;

/** For a handle that is fenced, which throws if it refuses the write. */
export const commitTo =
  (tenant: Tenant): Commit =>
  (operations) =>
    tenant.keyspace().propose({ conditions: [], operations });

export const deletesOf = (records: StoredRecord[]): Operation[] => records.map(({ key }) => ({ type: 'delete', key }));

/** A token that another cluster signed is useless here, and would give this cluster's readers access to that one. */
function withoutForeignToken(secret: KubeObject, config: Config): JsonObject | undefined {
  const { token, ...data } = mapOf(secret.data);
  const { serviceAccountKeys: own, serviceAccountPublicKeys: listed, serviceAccountSigningKey: given } = config;
  try {
    const { kid } = decodeProtectedHeader(atob(text(token)));
    return kid === undefined || [...own, ...listed, given].some((key) => key?.kid === kid) ? undefined : { data };
  } catch {
    return undefined;
  }
}

function serverFields({ key, object }: Entry, config: Config): JsonObject | undefined {
  if (key.startsWith('/registry/secrets/') && object.type === TOKEN_SECRET) return withoutForeignToken(object, config);
  if (ROOT_CA.test(key)) return { data: { 'ca.crt': rootCA(config) } };
  const pick = SERVER_FIELDS[key];
  if (pick === undefined) return undefined;
  const all = bootstrapObjects({ config, now: new Date(0), identity: '' }).map((own) => own.object);
  const own = all.find(({ kind, metadata }) => kind === object.kind && metadata.name === object.metadata.name);
  return own && pick(own, object);
}

/** The work is that of a new object, which includes whatever was pending in the source. */
export function operationsOf(entry: Entry, config: Config): Operation[] {
  const resource = builtinAt(entry.key);
  const fields = serverFields(entry, config);
  const adapted = fields && encodeEntry(resource!, { ...entry.object, ...fields });
  // One padded ConfigMap must not make a whole file unrestorable.
  const fits = adapted && adapted.value.length <= Math.max(MAX_VALUE - ENCRYPTION_OVERHEAD, entry.value.length);
  const { key, value, meta, object } = fits ? adapted : entry;
  const { namespace = '', name = '' } = object.metadata;
  const ttlSeconds = Math.min(
    (resource && ttlOf(resource, config.eventTTLSeconds)) ?? 0,
    entry.maxTtlSeconds ?? Infinity,
  );
  const ports = resource?.kind === 'Service' ? nodePortsOf(specOf(object)) : [];
  return [
    {
      type: 'put',
      key,
      value,
      meta,
      ttlSeconds,
      work: [...workOfPut(key, object, undefined, undefined, config), ...workloadWork({ object }, config)],
    },
    ...ports.map((port) => putJson(portKey(port), { namespace, name })),
    ...(resource?.kind === 'ResourceQuota' ? [putJson(quotaMark(namespace, name), {})] : []),
  ];
}

export async function writeEntries(
  entries: AsyncIterable<Entry> | Iterable<Entry>,
  config: Config,
  commit: Commit,
  /** Sees what each object takes, and returns false to leave it out. */
  admit?: (entry: Entry, operations: Operation[]) => boolean,
): Promise<void> {
  const batch: Operation[] = [];
  let bytes = 0;
  const flush = async (): Promise<void> => {
    if (batch.length > 0) await commit(withUniqueWork(batch.splice(0)));
    bytes = 0;
  };
  for await (const entry of entries) {
    // With its metadata, a large object can fill a proposal.
    const goesAlone = entry.value.length >= BATCH.bytes / 4;
    if (goesAlone) await flush();
    const operations = operationsOf(entry, config);
    if (admit?.(entry, operations) === false) continue;
    for (const operation of operations) {
      batch.push(operation);
      if (operation.type === 'put') bytes += operation.value.length;
      if (bytes >= BATCH.bytes || batch.length >= BATCH.operations) await flush();
    }
    if (goesAlone) await flush();
  }
  await flush();
}

/** Every ClusterRole asks for the same aggregation, and each item is a billed row. */
function withUniqueWork(operations: Operation[]): Operation[] {
  const seen = new Set<string>();
  const isNew = (item: object): boolean => seen.size < seen.add(JSON.stringify(item)).size;
  return operations.map((operation) =>
    operation.type === 'put' ? { ...operation, work: operation.work?.filter(isNew) ?? [] } : operation,
  );
}

/** Deletes the records below a prefix where the handle's map places them. */
export async function* clearPrefix(tenant: Tenant, prefix: string): Steps<void> {
  const remove = (records: StoredRecord[]): unknown =>
    records.length > 0 && commitTo(tenant)([...deletesOf(records), compactEveryShard(1)]);
  while ((await visitPage(tenant.keyspace(), { prefix }, remove)) !== undefined) yield;
}

/** Deletes all objects and pending work, yielding between batches. */
export async function* clearObjects(
  { records: keyspace, outbox }: ShardView,
  commit: Commit,
): AsyncGenerator<void, void> {
  const remove = (records: StoredRecord[]) =>
    records.length > 0 && commit(deletesOf(records.filter((record) => !isBootstrapToken(record))));
  // Reading the values bounds the response to the deletes, which carries them.
  for (let after: string | undefined = REGISTRY_PREFIX; after !== undefined; yield)
    after = await visitPage(keyspace, { prefix: REGISTRY_PREFIX, after }, remove);
  for (let kept = 0; ; yield) {
    const limit = kept + BATCH.operations;
    const rows = await outbox.work(limit);
    const obsolete = rows.filter(({ loop }) => loop !== 'bootstraptoken');
    if (obsolete.length > 0) await commit(obsolete.map(({ id }) => ({ type: 'done', id })));
    if (rows.length < limit) return;
    kept = rows.length - obsolete.length;
  }
}
