/** Turns keyspace events into the bytes of a watch response. */

import type { JsonObject } from '../../../machinery/api/object.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import { type IncludeObject, parseIncludeObject } from '../../../machinery/printers/table.ts';
import { expired, resourceVersionTooLarge } from '../../../machinery/status/status.ts';
import type { WatchEvent } from '../../../protocol/storage/keyspace.ts';
import type { RequestContext } from '../../context/context.ts';
import type { ListOptions } from '../../request/list-options.ts';
import type { Negotiated } from '../../request/negotiate.ts';
import { Encoded, encodedOnce } from './encoded-events.ts';
import { type Change, type EventFormat, encodeEvent } from './format.ts';

const INITIAL_EVENTS_END = 'k8s.io/initial-events-end';

type Marker = Exclude<WatchEvent, Change>;

interface Table {
  includeObject: IncludeObject;
  now: RequestContext['now'];
  sentColumns: boolean;
}

/** Lives as long as its watch, so it keeps no reference to the request. */
export class WatchEncoder {
  readonly #resource: Resource;
  readonly #form: Negotiated;
  readonly #options: Pick<ListOptions, 'allowWatchBookmarks' | 'sendInitialEvents' | 'resourceVersion'>;
  readonly #table: Table | undefined;
  #revision = 0;
  /** The revision of the initial state, or the one that the client resumed from. */
  #start: number;
  /** The initial state is in key order, so no revision is complete before its end. */
  #synced: boolean;

  /** Throws 400 for invalid table options. */
  constructor(
    { url, now }: Pick<RequestContext, 'url' | 'now'>,
    resource: Resource,
    form: Negotiated,
    options: ListOptions,
    initial: boolean,
  ) {
    const { labels: _labels, fields: _fields, ...kept } = options;
    this.#resource = resource;
    this.#form = form;
    this.#options = kept;
    this.#synced = !initial;
    this.#start = options.resourceVersion ?? 0;
    if (form.as?.kind !== 'Table') return;
    this.#table = { includeObject: parseIncludeObject(url.searchParams), now, sentColumns: false };
  }

  /** Up to which revision the client has everything; 0 while that is unknown. */
  get revision(): number {
    return this.#synced ? this.#revision : 0;
  }

  /** Whether no initial events are to come. */
  get isSynced(): boolean {
    return this.#synced;
  }

  get hasBookmarks(): boolean {
    return this.#options.allowWatchBookmarks;
  }

  get hasAdvanced(): boolean {
    return this.revision > this.#start;
  }

  encode(events: readonly WatchEvent[]): Encoded[] {
    const parts: Encoded[] = [];
    const changes: Change[] = [];
    for (const event of events) {
      if ('record' in event) changes.push(event);
      else {
        if (changes.length > 0) parts.push(this.#changes(changes.splice(0)));
        parts.push(...this.#marker(event));
      }
    }
    if (changes.length > 0) parts.push(this.#changes(changes));
    return parts;
  }

  /** A bookmark at the last known revision; none if the client wants none or no revision is known yet. */
  bookmark(annotations?: Record<string, string>): Encoded[] {
    return this.#bookmarkAt(this.revision, annotations);
  }

  /** Until a later revision is known, it repeats the one that the client resumed from. */
  paddingBookmark(): Encoded[] {
    return this.#bookmarkAt(this.#synced ? Math.max(this.#revision, this.#start) : 0);
  }

  #bookmarkAt(revision: number, annotations?: Record<string, string>): Encoded[] {
    if (!this.#options.allowWatchBookmarks || revision === 0) return [];
    const metadata: JsonObject = { resourceVersion: String(revision), ...(annotations ? { annotations } : {}) };
    return this.#event('BOOKMARK', { kind: this.#resource.kind, apiVersion: this.#resource.groupVersion, metadata });
  }

  #marker({ type, revision }: Marker): Encoded[] {
    const { resourceVersion, sendInitialEvents } = this.#options;
    if (type === 'future') return this.#event('ERROR', resourceVersionTooLarge(resourceVersion ?? 0, revision).status);
    if (type === 'compacted') {
      const { status } = expired(`too old resource version: ${resourceVersion ?? this.#revision} (${revision})`);
      return this.#event('ERROR', status);
    }
    this.#revision = Math.max(this.#revision, revision);
    if (type === 'synced') this.#start = revision;
    this.#synced = true;
    return type === 'synced' && sendInitialEvents === true ? this.bookmark({ [INITIAL_EVENTS_END]: 'true' }) : [];
  }

  #event(type: string, object: object): Encoded[] {
    return [new Encoded(encodeEvent(type, object, this.#resource, this.#nextFormat()))];
  }

  #changes(changes: readonly Change[]): Encoded {
    this.#revision = Math.max(this.#revision, changes.at(-1)!.record.modRevision);
    return encodedOnce(changes, this.#resource, this.#nextFormat());
  }

  /** Only the first event of a table defines the columns. */
  #nextFormat(): EventFormat {
    const { mediaType, as } = this.#form;
    if (this.#table === undefined) return { mediaType, as };
    const { includeObject, sentColumns, now } = this.#table;
    this.#table.sentColumns = true;
    return {
      mediaType,
      as,
      table: { includeObject, columns: !sentColumns, second: Math.floor(now().getTime() / 1000) },
    };
  }
}
