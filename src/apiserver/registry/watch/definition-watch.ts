import type { Resource } from '../../../machinery/api/resource.ts';
import { decodeStored } from '../../../machinery/codec/stored.ts';
import type { StoredRecord, WatchEvent, WatchStream } from '../../../protocol/storage/keyspace.ts';
import { builtinRow } from '../../admission/lookup.ts';
import type { RequestContext } from '../../context/context.ts';
import { currentPolicy } from '../../policy/bundle.ts';
import { isCurrentDefinition } from '../../resources/custom.ts';
import { keyOf } from '../../resources/keys.ts';

const definitions = builtinRow('apiextensions.k8s.io/v1', 'customresourcedefinitions');

const definitionKey = ({ resource, group }: Resource): string => keyOf(definitions, '', `${resource}.${group}`);

/**
 * Waits until the definition of a custom resource differs from the one that it was built from: its schema changed, the
 * version is not served any more, or it is gone. Resolves with the revision of that change; with `undefined` when the
 * signal says so, or the stream ends, before.
 */
export async function definitionChange(
  ctx: RequestContext,
  resource: Resource,
  signal: AbortSignal,
): Promise<number | undefined> {
  const prefix = definitionKey(resource);
  const keyspace = ctx.policy.bare.records;
  const stream = await keyspace.watch(
    { prefix, start: { type: 'initial', consistency: { type: 'linearizable' } } },
    signal,
  );
  return firstChange(stream, resource);
}

/** Runs as long as the watch, so it must not hold the request's context. */
async function firstChange(stream: WatchStream, resource: Resource): Promise<number | undefined> {
  const isCurrent = (record: StoredRecord) => isCurrentDefinition(resource, decodeStored(record));
  let [seen, ended] = [false, false];
  // A callback, because this function would retain the definition's bytes while it waits.
  const changeIn = (events: WatchEvent[] | undefined): number | undefined => {
    ended = events === undefined;
    for (const event of events ?? []) {
      if (event.type === 'synced' && !seen) return event.revision;
      if (!('record' in event)) continue;
      seen = true;
      if (event.type === 'deleted' || !isCurrent(event.record)) return event.record.modRevision;
    }
    return undefined;
  };
  try {
    let revision: number | undefined;
    while (revision === undefined && !ended) revision = await stream.next().then(changeIn);
    return revision;
  } finally {
    stream.close();
  }
}

/**
 * For a stream that the index selects by declared fields. A changed definition may index others, and its first events can
 * overtake {@link definitionChange}. An object that was written under this generation proves all events up to it. A later
 * deletion or progress proves nothing, so it waits for a read of the policy, and the stream ends if the definition has changed.
 */
export function whileUnchanged(
  stream: WatchStream,
  resource: Resource,
  { tenant, policy }: Pick<RequestContext, 'tenant' | 'policy'>,
): WatchStream {
  const { bare } = policy;
  const { generation, conversion } = resource.custom!;
  // A webhook's results all carry this generation.
  const isProof = (event: WatchEvent): boolean =>
    'record' in event && event.type !== 'deleted' && event.record.meta.tag.schema === generation && !conversion;
  let proven = 0;
  const check = async (events: WatchEvent[] | undefined): Promise<WatchEvent[] | undefined> => {
    const last = events?.findLast(({ type }) => type !== 'compacted' && type !== 'future');
    if (events === undefined || last === undefined) return events;
    const revision = 'record' in last ? last.record.modRevision : last.revision;
    if (revision > proven && !isProof(last)) {
      const { resources, compiled } = await currentPolicy(tenant, bare);
      const current = resources.get(resource.groupVersion)?.get(resource.resource);
      // Once the definition is gone, the client could not resume to get the deletions of its objects.
      if (current?.custom?.generation !== generation && compiled.has(definitionKey(resource))) {
        stream.close();
        return events.slice(0, events.findLastIndex(isProof) + 1);
      }
    }
    proven = Math.max(proven, revision);
    return events;
  };
  return { next: () => stream.next().then(check), progress: () => stream.progress(), close: () => stream.close() };
}
