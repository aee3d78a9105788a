/** Encodes watch events. Watches share the results, so these functions read nothing but their arguments. */

import type { KubeObject } from '../../../machinery/api/object.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import { recordEncoder } from '../../../machinery/codec/protobuf/stored.ts';
import { watchEventJson } from '../../../machinery/codec/stored.ts';
import type { IncludeObject } from '../../../machinery/printers/table.ts';
import type { WatchEvent } from '../../../protocol/storage/keyspace.ts';
import { concatBytes } from '../../../util/bytes.ts';
import { JSON_TYPE, type MediaType, PROTOBUF_TYPE, type Transform } from '../../request/negotiate.ts';
import { canSplice, type Presenter, presenterOf, toObject } from '../present.ts';

export type Change = Extract<WatchEvent, { record: unknown }>;

/** All that the bytes of an event depend on besides the event and its resource. Its JSON is part of a cache key. */
export interface EventFormat {
  readonly mediaType: MediaType;
  readonly as: Transform | undefined;
  readonly table?: {
    readonly includeObject: IncludeObject;
    /** Whether the first event defines the columns. */
    readonly columns: boolean;
    /** The time up to which ages count, in seconds since the epoch. */
    readonly second: number;
  };
}

export function encodeChanges(changes: readonly Change[], resource: Resource, format: EventFormat): Uint8Array {
  const events = changes.map(({ type, record }) => ({ type: type.toUpperCase(), record }));
  const asStored = format.as === undefined && events.every(({ record }) => canSplice(resource, record));
  if (asStored && format.mediaType === JSON_TYPE)
    return concatBytes(events.map(({ type, record }) => watchEventJson(type, record)));
  if (asStored && format.mediaType === PROTOBUF_TYPE)
    return recordEncoder(resource.groupVersion, resource.kind).watchFrames(events);
  const { watchEvent } = presenterFor(resource, format);
  const columns = format.table?.columns === true;
  return concatBytes(
    events.map(({ type, record }, i) => watchEvent(type, toObject(resource, record), columns && i === 0)),
  );
}

/** A bookmark or an error. */
export function encodeEvent(type: string, object: object, resource: Resource, format: EventFormat): Uint8Array {
  return presenterFor(resource, format).watchEvent(type, object as KubeObject, format.table?.columns === true);
}

function presenterFor(resource: Resource, { mediaType, as, table }: EventFormat): Presenter {
  const url = new URL(`https://localhost/?includeObject=${table?.includeObject ?? ''}`);
  const now = () => new Date(1000 * (table?.second ?? 0));
  return presenterOf({ url, now }, resource, { mediaType, contentType: mediaType, pretty: false, ...(as && { as }) });
}
