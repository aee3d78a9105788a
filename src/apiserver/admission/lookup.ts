import { recordsOf } from '../../keyspace/shared/pages.ts';
import { mapOf, text } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { builtins, type Resource } from '../../machinery/api/resource.ts';
import { decodeStored } from '../../machinery/codec/stored.ts';
import type { ListRequest, RecordMeta, Selector, StoredRecord } from '../../protocol/storage/keyspace.ts';
import type { RequestContext } from '../context/context.ts';
import { keyOf } from '../resources/keys.ts';

/** The row of a built-in resource that a plugin looks at. */
export function builtinRow(groupVersion: string, resource: string): Resource {
  const row = builtins.get(groupVersion)?.get(resource);
  if (row === undefined) throw new TypeError(`no such resource: ${groupVersion} ${resource}`);
  return row;
}

const namespaces = builtinRow('v1', 'namespaces');
const accounts = builtinRow('v1', 'serviceaccounts');
const nodes = builtinRow('v1', 'nodes');
const priorityClasses = builtinRow('scheduling.k8s.io/v1', 'priorityclasses');

type Read = Promise<{ records: (StoredRecord | undefined)[] }>;

/** Reads started ahead of the plugins, by key or prefix. Each is used once. */
const prefetched = new WeakMap<RequestContext, Map<string, Read>>();

function recordsAtLeader(ctx: RequestContext, prefix: string, selector?: Selector): AsyncIterable<StoredRecord> {
  const request: ListRequest = { prefix, limit: 0, consistency: { type: 'leader' }, ...(selector && { selector }) };
  return recordsOf(ctx.keyspace, request, { signal: ctx.request.signal, snapshot: false });
}

/** Reads a key, or everything under a prefix that ends in a slash. */
function readAtLeader(ctx: RequestContext, key: string): Read {
  const started = prefetched.get(ctx)?.get(key);
  prefetched.get(ctx)?.delete(key);
  const consistency = { type: 'leader' } as const;
  return (
    started ??
    (key.endsWith('/')
      ? Array.fromAsync(recordsAtLeader(ctx, key)).then((records) => ({ records }))
      : ctx.keyspace.get([key], consistency))
  );
}

export const namedAs = (values: string[]): Selector => ({
  labels: [],
  fields: [{ op: 'in', key: 'metadata.name', values }],
});

export const isKeyName = (name: string): boolean => name !== '' && !name.includes('/') && name !== '.' && name !== '..';

/** Starts at once the reads that the plugins make for a new pod, each of which would be a round trip to the leader. */
export function prefetchForPod(ctx: RequestContext, namespace: string, pod: KubeObject): void {
  // What an earlier attempt left unused is no longer checked by the leader.
  prefetched.delete(ctx);
  if (!isKeyName(namespace)) return;
  const spec = mapOf(pod.spec);
  const priority = text(spec.priorityClassName);
  const named: [resource: Resource, scope: string, name: string][] = [
    [namespaces, '', namespace],
    [accounts, `${namespace}/`, text(spec.serviceAccountName) || 'default'],
    [priorityClasses, '', priority],
    [nodes, '', text(spec.nodeName)],
  ];
  const keys = named
    .filter(([, , name]) => isKeyName(name))
    .map(([{ storage }, scope, name]) => `${storage!.prefix}/${scope}${name}`);
  const all = ctx.keyspace.get(keys, { type: 'leader' });
  const reads = new Map<string, Read>(
    keys.map((key, i) => [key, all.then(({ records }) => ({ records: [records[i]] }))]),
  );
  const classes = `${priorityClasses.storage!.prefix}/`;
  if (priority === '') reads.set(classes, readAtLeader(ctx, classes));
  for (const read of reads.values()) read.catch(() => undefined);
  prefetched.set(ctx, reads);
}

/**
 * An object that a plugin's decision rests on: what the leader has, as upstream's plugins go by what their informers
 * have; that something is missing is only believed once a quorum has confirmed it.
 */
export async function lookUp(
  ctx: RequestContext,
  resource: Resource,
  namespace: string,
  name: string,
): Promise<KubeObject | undefined> {
  const record = await recordOf(ctx, resource, namespace, name);
  return record && decodeStored(record);
}

/** A node's labels as the leader has them. No request is refused for a missing node here, so no quorum confirms that. */
export async function nodeLabels(ctx: RequestContext, name: string): Promise<RecordMeta['labels'] | undefined> {
  if (!isKeyName(name)) return undefined;
  return (await readAtLeader(ctx, keyOf(nodes, '', name))).records[0]?.meta.labels;
}

/** The labels of a namespace as {@link lookUp} finds it, without parsing it; undefined where there is none. */
export async function namespaceLabels(ctx: RequestContext, name: string): Promise<RecordMeta['labels'] | undefined> {
  return (await recordOf(ctx, namespaces, '', name))?.meta.labels;
}

async function recordOf(
  ctx: RequestContext,
  resource: Resource,
  namespace: string,
  name: string,
): Promise<StoredRecord | undefined> {
  if (!isKeyName(name)) return undefined;
  const key = keyOf(resource, namespace, name);
  return (
    (await readAtLeader(ctx, key)).records[0] ?? (await ctx.keyspace.get([key], { type: 'linearizable' })).records[0]
  );
}

const prefixOf = (resource: Resource, namespace: string): string =>
  `${resource.storage!.prefix}/${namespace === '' ? '' : `${namespace}/`}`;

/** Every object of a resource that a plugin's decision rests on, in one namespace or at the cluster scope. */
export async function lookUpAll(ctx: RequestContext, resource: Resource, namespace = ''): Promise<KubeObject[]> {
  const { records } = await readAtLeader(ctx, prefixOf(resource, namespace));
  return records.map((record) => decodeStored(record!));
}

/** As {@link lookUpAll}, for a collection that may not fit in memory. */
export async function* lookUpEach(
  ctx: RequestContext,
  resource: Resource,
  namespace: string,
  selector?: Selector,
): AsyncGenerator<KubeObject, void> {
  for await (const record of recordsAtLeader(ctx, prefixOf(resource, namespace), selector)) yield decodeStored(record);
}
