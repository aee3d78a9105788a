/**
 * Field selectors on custom resources. Replicas index only the fields that the writer's version declared at the time, so
 * the index can narrow a selection, but the object in the request's version decides.
 */

import { requestAfter } from '../../keyspace/shared/pages.ts';
import { wrap } from '../../keyspace/shared/view.ts';
import type { Resource } from '../../machinery/api/resource.ts';
import {
  CompactedError,
  type Keyspace,
  type ListPage,
  type ListRequest,
  type Requirement,
  type Selector,
  type StoredRecord,
  type WatchEvent,
  type WatchRequest,
  type WatchStream,
} from '../../protocol/storage/keyspace.ts';
import { holds } from '../../protocol/storage/selector-match.ts';
import type { RequestContext } from '../context/context.ts';
import { fieldValue, META_FIELDS } from '../resources/meta.ts';
import { toObject } from './present.ts';
import { whileUnchanged } from './watch/definition-watch.ts';

/** Records to read at a time for a list with a smaller limit. */
const MIN_SCAN = 500;

const isDeclared = ({ key }: Requirement): boolean => !META_FIELDS.has(key);

/** A watch that the index selects or narrows by a declared field is right only while the definition stays the same. */
function confirmingIndex({ keyspace, tenant, policy }: RequestContext, resource: Resource): Keyspace {
  const watch: Keyspace['watch'] = async (request, signal) => {
    const stream = await keyspace.watch(request, signal);
    return request.selector?.fields.some(isDeclared) ? whileUnchanged(stream, resource, { tenant, policy }) : stream;
  };
  return wrap(keyspace, { watch });
}

/** The context for a request that selects from a collection. */
export function withCustomFields(ctx: RequestContext, resource: Resource): RequestContext {
  const { custom, fields } = resource;
  if (custom === undefined || fields.length === META_FIELDS.size) return ctx;
  const keyspace = confirmingIndex(ctx, resource);
  const isIndexComplete = custom.generation === 1 && custom.schemas.size === 1;
  if (isIndexComplete) return { ...ctx, keyspace };
  const filterOf = (selector: Selector | undefined): FieldFilter | undefined =>
    selector?.fields.some(isDeclared) ? new FieldFilter(keyspace, resource, selector) : undefined;
  return {
    ...ctx,
    keyspace: {
      list: (request) => (filterOf(request.selector) ?? keyspace).list(request),
      watch: (request, signal) => (filterOf(request.selector) ?? keyspace).watch(request, signal),
      get: (keys, consistency) => keyspace.get(keys, consistency),
      propose: (batch, policyRevision) => keyspace.propose(batch, policyRevision),
    },
  };
}

/** What the index can decide of a requirement. A field that was not indexed reads as empty, and a webhook may change any. */
function indexed(requirement: Requirement, resource: Resource): Requirement[] {
  if (!isDeclared(requirement)) return [requirement];
  if (resource.custom?.conversion !== undefined || !('values' in requirement)) return [];
  const { op, values } = requirement;
  if (values.includes('')) return [];
  return [op === 'in' ? { ...requirement, values: [...values, ''] } : requirement];
}

class FieldFilter {
  readonly #keyspace: Keyspace;
  readonly #resource: Resource;
  readonly #declared: readonly Requirement[];
  /** Selects a superset. */
  readonly #selector: Selector;

  constructor(keyspace: Keyspace, resource: Resource, { labels, fields }: Selector) {
    this.#keyspace = keyspace;
    this.#resource = resource;
    this.#declared = fields.filter(isDeclared);
    this.#selector = { labels, fields: fields.flatMap((field) => indexed(field, resource)) };
  }

  #matches(record: StoredRecord): boolean {
    const object = toObject(this.#resource, record);
    return this.#declared.every((field) => holds(field, fieldValue(object, field.key)));
  }

  /** Reads on until a page has a match: a page that is followed by another must not be empty. */
  async list(request: ListRequest): Promise<ListPage> {
    const limit = request.limit && Math.max(request.limit, MIN_SCAN);
    let scan: ListRequest = { ...request, keysOnly: false, withTags: false, selector: this.#selector };
    for (;;) {
      const page = await this.#keyspace.list({ ...scan, limit });
      const matching = page.records.filter((record) => this.#matches(record));
      const rest = requestAfter({ ...scan, limit: 0 }, page);
      if (matching.length > 0 || rest === undefined) {
        const records = matching.slice(0, request.limit || undefined);
        const more = page.more || records.length < matching.length;
        return { records, more, revision: page.revision, policyRevision: page.policyRevision };
      }
      scan = rest;
    }
  }

  async watch(request: WatchRequest, signal: AbortSignal): Promise<WatchStream> {
    const stream = await this.#keyspace.watch({ ...request, selector: this.#selector }, signal);
    let isInitial = request.start.type === 'initial';
    const next = async (): Promise<WatchEvent[] | undefined> => {
      const selected: WatchEvent[] = [];
      while (selected.length === 0) {
        const events = await stream.next();
        if (events === undefined) return undefined;
        for (const event of events) {
          if (event.type === 'synced') isInitial = false;
          const kept = await this.#select(event);
          if (kept !== undefined) selected.push(kept);
          else if (!isInitial && 'record' in event)
            selected.push({ type: 'progress', revision: event.record.modRevision });
          if (kept?.type !== 'compacted') continue;
          stream.close();
          break;
        }
      }
      return selected;
    };
    return { next, progress: () => stream.progress(), close: () => stream.close() };
  }

  /** A change into the selection is an addition, and one out of it is a deletion of the last state that matched. */
  async #select(event: WatchEvent): Promise<WatchEvent | undefined> {
    if (!('record' in event)) return event;
    const { record } = event;
    const matches = this.#matches(record);
    if (event.type !== 'modified') return matches ? event : undefined;
    try {
      const previous = await this.#previous(record);
      if (previous === undefined || !this.#matches(previous)) return matches ? { type: 'added', record } : undefined;
      return matches ? event : { type: 'deleted', record: { ...previous, modRevision: record.modRevision } };
    } catch (error) {
      if (error instanceof CompactedError) return { type: 'compacted', revision: error.compacted };
      throw error;
    }
  }

  /** Only lists read history, so this lists one record from just before the key. Names are printable ASCII. */
  async #previous({ key, modRevision }: StoredRecord): Promise<StoredRecord | undefined> {
    const { records } = await this.#keyspace.list({
      prefix: key.slice(0, key.lastIndexOf('/') + 1),
      after: `${key.slice(0, -1)}${String.fromCharCode(key.charCodeAt(key.length - 1) - 1)}\x7f`,
      limit: 1,
      consistency: { type: 'exact', revision: modRevision - 1, nearby: true },
    });
    return records.find((record) => record.key === key);
  }
}
