import { builtins, type Resource } from '../../machinery/api/resource.ts';
import { decodeStored } from '../../machinery/codec/stored.ts';
import type { StoredRecord, WatchEvent, WatchStream } from '../../protocol/keyspace.ts';
import type { RequestContext } from '../context/context.ts';
import { isCurrentDefinition } from '../resources/custom.ts';
import { keyOf } from '../resources/keys.ts';

/**
 * Waits until the definition of a custom resource is another than the one that made this row: its schema changed, the
 * version is not served any more, or it is gone. Resolves with the revision of that change; with `undefined` when the
 * signal says so, or the stream ends, before.
 */
export async function definitionChange(
  ctx: RequestContext,
  resource: Resource,
  signal: AbortSignal,
): Promise<number | undefined> {
  const definitions = builtins.get('apiextensions.k8s.io/v1')!.get('customresourcedefinitions')!;
  const prefix = keyOf(definitions, '', `${resource.resource}.${resource.group}`);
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
