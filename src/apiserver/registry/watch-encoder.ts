/** Turns keyspace events into the bytes of a watch response. */

import type { JsonObject, KubeObject } from '../../machinery/api/object.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import { watchEventJson } from '../../machinery/codec/stored.ts';
import { recordEncoder } from '../../machinery/codec/stored-protobuf.ts';
import { expired, resourceVersionTooLarge } from '../../machinery/status/status.ts';
import type { WatchEvent } from '../../protocol/keyspace.ts';
import { concatBytes } from '../../util/bytes.ts';
import type { RequestContext } from '../context/context.ts';
import type { ListOptions } from '../request/list-options.ts';
import type { Negotiated } from '../request/negotiate.ts';
import { Encoded, encodedOnce } from './encoded-events.ts';
import { canSplice, type Presenter, presenterOf, toObject } from './present.ts';

const INITIAL_EVENTS_END = 'k8s.io/initial-events-end';
/** Only tables depend on the request. */
const ANY_REQUEST = { url: new URL('https://localhost'), now: () => new Date() };

type Change = Extract<WatchEvent, { record: unknown }>;
type Marker = Exclude<WatchEvent, Change>;

interface Table {
  presenter: Presenter;
  includeObject: string | null;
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
    const presenter = presenterOf({ url, now }, resource, form);
    this.#table = { presenter, includeObject: url.searchParams.get('includeObject'), now, sentColumns: false };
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
    if (this.#table !== undefined) this.#table.sentColumns = true;
    return [new Encoded(this.#presenter().watchEvent(type, object as KubeObject))];
  }

  #changes(changes: readonly Change[]): Encoded {
    this.#revision = Math.max(this.#revision, changes.at(-1)!.record.modRevision);
    const { as, mediaType } = this.#form;
    const form = as === undefined ? mediaType : `${mediaType} ${as.kind} ${as.version}`;
    if (this.#table !== undefined) return this.#rows(changes, form, this.#table);
    return encodedOnce(changes, this.#resource, form, () => this.#bytesOf(changes));
  }

  /** Rows show ages, and the presenter adds the columns to the first event that it encodes itself. */
  #rows(changes: readonly Change[], form: string, table: Table): Encoded {
    const variant = `${form} ${table.includeObject} ${table.sentColumns} ${Math.floor(table.now().getTime() / 1000)}`;
    const first = table.sentColumns ? undefined : this.#bytesOf(changes);
    table.sentColumns = true;
    return encodedOnce(changes, this.#resource, variant, () => first ?? this.#bytesOf(changes));
  }

  #bytesOf(changes: readonly Change[]): Uint8Array {
    const resource = this.#resource;
    const events = changes.map(({ type, record }) => ({ type: type.toUpperCase(), record }));
    const asStored = this.#form.as === undefined && events.every(({ record }) => canSplice(resource, record));
    if (asStored && this.#form.mediaType === 'application/json')
      return concatBytes(events.map(({ type, record }) => watchEventJson(type, record)));
    if (asStored && this.#form.mediaType === 'application/vnd.kubernetes.protobuf')
      return recordEncoder(resource.groupVersion, resource.kind).watchFrames(events);
    const presenter = this.#presenter();
    return concatBytes(events.map(({ type, record }) => presenter.watchEvent(type, toObject(resource, record))));
  }

  #presenter(): Presenter {
    return this.#table?.presenter ?? presenterOf(ANY_REQUEST, this.#resource, this.#form);
  }
}
