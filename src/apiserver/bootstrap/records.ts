/** The server's own objects as stored records, with the metadata that the API would give them. */

import type { TenantUid } from '../../machinery/api/identity.ts';
import {
  deepEqual,
  type JsonObject,
  type KubeObject,
  type ManagedFieldsEntry,
  type ObjectMeta,
} from '../../machinery/api/object.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import { builtinKind } from '../../machinery/apply/kind-type.ts';
import { updateManagedFields } from '../../machinery/apply/managed-fields.ts';
import { arrange } from '../../machinery/codec/arrange.ts';
import { encodeStored } from '../../machinery/codec/stored.ts';
import type { Operation, WorkItem } from '../../protocol/storage/keyspace.ts';
import { builtinRow } from '../admission/lookup.ts';
import { keyOf } from '../resources/keys.ts';
import { recordMeta, workOfPut } from '../resources/meta.ts';
import { type BootstrapObject, timeOf } from './objects.ts';

type FieldManagerOptions = Parameters<typeof updateManagedFields>[2];

/** Status that a controller of the server applies: who, and the key of the condition that it sets. */
const appliedStatus: Record<string, { manager: string; condition: string; reason: boolean }> = {
  flowschemas: { manager: 'api-priority-and-fairness-config-consumer-v1', condition: 'Dangling', reason: true },
  servicecidrs: { manager: 'kubernetes-service-cidr-controller', condition: 'Ready', reason: false },
};

function statusEntry(resource: Resource, now: Date): ManagedFieldsEntry[] {
  const applied = appliedStatus[resource.resource];
  if (applied === undefined) return [];
  const fields = ['lastTransitionTime', 'message', ...(applied.reason ? ['reason'] : []), 'status', 'type'];
  const condition = { '.': {}, ...Object.fromEntries(fields.map((f) => [`f:${f}`, {}])) };
  const fieldsV1 = {
    'f:status': { 'f:conditions': { [`k:{"type":${JSON.stringify(applied.condition)}}`]: condition } },
  };
  return [
    {
      manager: applied.manager,
      operation: 'Apply',
      apiVersion: resource.groupVersion,
      time: timeOf(now),
      fieldsType: 'FieldsV1',
      fieldsV1,
      subresource: 'status',
    },
  ];
}

function managerOptions(resource: Resource, manager: string, now: Date): FieldManagerOptions {
  const kind = builtinKind(resource.groupVersion, resource.kind, resource.release)!;
  const resetFields = {
    [resource.groupVersion]: ['status', ...(resource.strategy.resetFields[resource.groupVersion] ?? [])],
  };
  return { manager, subresource: '', now, groupVersion: resource.groupVersion, kind, resetFields };
}

function managedFields(
  { object, sent, manager, applied }: BootstrapObject,
  resource: Resource,
  now: Date,
): ManagedFieldsEntry[] {
  const options = managerOptions(resource, manager, now);
  const { managedFields: own } = updateManagedFields(undefined, sent ?? object, options).metadata;
  return [...statusEntry(resource, now), ...(applied ? [applied] : []), ...(own ?? [])];
}

/** The object as the server keeps it, members in the order of the API's types. */
export function createdFrom(entry: BootstrapObject, now: Date): KubeObject {
  const resource = rowOf(entry);
  const { apiVersion = '', kind = '', metadata, ...rest } = entry.object;
  const { name = '', namespace, generation, labels, annotations } = metadata;
  const filled: ObjectMeta = {
    name,
    ...(namespace === undefined ? {} : { namespace }),
    uid: crypto.randomUUID(),
    ...(generation === undefined ? {} : { generation }),
    creationTimestamp: timeOf(now),
    ...(labels === undefined ? {} : { labels }),
    ...(annotations === undefined ? {} : { annotations }),
    managedFields: managedFields(entry, resource, now),
  };
  const created = { kind, apiVersion, metadata: filled, ...rest };
  if (entry.finalizers === undefined) return created;
  const finalized = { ...created, metadata: { ...filled, finalizers: entry.finalizers } };
  return updateManagedFields(created, finalized, managerOptions(resource, 'kube-controller-manager', now));
}

/** A revised object with the generation and managed fields that an update through the API would give it. */
export function updatedTo(entry: BootstrapObject, current: KubeObject, revised: KubeObject, now: Date): KubeObject {
  const content = ({ metadata: _, status: __, ...rest }: KubeObject): JsonObject => rest;
  const { generation } = current.metadata;
  const next = generation !== undefined &&
    !deepEqual(content(current), content(revised)) && { generation: generation + 1 };
  const object = arrange({ ...revised, metadata: { ...revised.metadata, ...next } });
  return updateManagedFields(current, object, managerOptions(rowOf(entry), entry.manager, now));
}

const rowOf = ({ groupVersion, resource }: BootstrapObject): Resource => builtinRow(groupVersion, resource);

export const keyOfEntry = (entry: BootstrapObject): string =>
  keyOf(rowOf(entry), entry.object.metadata.namespace ?? '', entry.object.metadata.name ?? '');

export function putObject(
  entry: BootstrapObject,
  object: KubeObject,
  old: KubeObject | undefined,
): Extract<Operation, { type: 'put' }> & { work: WorkItem[] } {
  const key = keyOfEntry(entry);
  const { value, tag } = encodeStored(object);
  return { type: 'put', key, value, meta: recordMeta(rowOf(entry), object, tag), work: workOfPut(key, object, old) };
}

/** A stable name in the form of an API server's identity: 26 base32 digits of the tenant's digest. */
export async function identityOf(tenant: TenantUid): Promise<string> {
  const digest = new Uint8Array(await crypto.subtle.digest('SHA-256', new TextEncoder().encode(`gunwale/${tenant}`)));
  const digits = 'abcdefghijklmnopqrstuvwxyz234567';
  return `apiserver-${[...digest.subarray(0, 26)].map((b) => digits[b % 32]!).join('')}`;
}
