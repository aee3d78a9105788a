/** Keeps a list current: it is read in pages, and then watched. */
import type { ObjectMeta } from '../../machinery/api/object.ts';
import { now } from '../environment.ts';
import type { Query } from '../route.ts';
import { type Api, ApiError, hasStatus, parseJson, pathOf, textOf } from './client.ts';
import { type Source, sleep } from './subscription.ts';

const PAGE_SIZE = 500;
export const MAX_ITEMS = 5_000;
/** A browser opens six HTTP/1.1 connections to a host, for all tabs. There, as under `wrangler dev`, watches take turns. */
const [navigation] = performance.getEntriesByType('navigation') as PerformanceNavigationTiming[];
const [WATCH_SECONDS, PAUSE_MS] = navigation?.nextHopProtocol === 'http/1.1' ? [1, 1_500] : [300, 500];
/** The server sends a bookmark every minute, so a longer silence means that the connection is gone. */
const SILENCE_MS = 90_000;
const POLL_MS = 10_000;
const TABLE = 'application/json;as=Table;v=v1;g=meta.k8s.io,application/json';

export interface Item {
  metadata: ObjectMeta;
}

export interface Column {
  name: string;
  type: string;
  format: string;
  priority: number;
}

/** A row of the server's table. It has no cells if the server has no table for the resource. */
export interface Row extends Item {
  cells?: unknown[];
  /** What the ages in its cells count up to. */
  printedAt?: number;
}

export interface LiveList<T> {
  items: T[];
  columns: Column[];
  /** There are more than {@link MAX_ITEMS}. */
  truncated: boolean;
}

export interface ListOptions {
  query?: Query;
  /** Items are {@link Row}s. */
  table?: boolean;
}

interface Body {
  metadata?: ObjectMeta & { continue?: string };
  apiVersion?: string;
  columnDefinitions?: Column[] | null;
  rows?: { cells: unknown[]; object?: Item }[] | null;
  items?: Item[] | null;
  code?: number;
  message?: string;
}

export const fieldTerm = (field: string, value: string): string => `${field}=${value.replace(/[\\,=]/g, '\\$&')}`;

export const keyOf = ({ metadata }: Item): string => `${metadata.namespace ?? ''}/${metadata.name}`;

/** Undefined unless it is a table. The kind does not tell: a custom resource may be named Table too. */
const rowsOf = ({ apiVersion, rows }: Body): Row[] | undefined =>
  apiVersion === 'meta.k8s.io/v1'
    ? (rows ?? []).map(({ cells, object }) => ({ cells, printedAt: now.peek(), metadata: object?.metadata ?? {} }))
    : undefined;

class Reflector<T extends Item> {
  readonly #items = new Map<string, Item>();
  #columns: Column[] = [];
  #truncated = false;
  version = '';

  get snapshot(): LiveList<T> {
    return { items: [...this.#items.values()] as T[], columns: this.#columns, truncated: this.#truncated };
  }

  addPage(page: Body): void {
    this.#columns = page.columnDefinitions ?? this.#columns;
    this.version = page.metadata?.resourceVersion ?? '';
    for (const item of rowsOf(page) ?? page.items ?? []) this.#put(item);
    this.#truncated = Boolean(page.metadata?.continue) && this.#items.size >= MAX_ITEMS;
  }

  /** Throws the error that an event carries. */
  apply(type: string, object: Body): void {
    if (type === 'ERROR') throw new ApiError(object.code ?? 500, object.message ?? 'The watch failed.');
    this.version = object.metadata?.resourceVersion ?? this.version;
    if (type === 'BOOKMARK') return;
    for (const item of rowsOf(object) ?? [object as Item]) {
      if (type === 'DELETED') this.#items.delete(keyOf(item));
      else this.#put(item);
    }
  }

  #put(item: Item): void {
    delete item.metadata.managedFields;
    if (this.#items.size < MAX_ITEMS || this.#items.has(keyOf(item))) this.#items.set(keyOf(item), item);
    else this.#truncated = true;
  }
}

/** Where watching is forbidden or not offered, it lists again every few seconds. */
export function liveList<T extends Item>(
  api: Api,
  path: string,
  { query, table }: ListOptions = {},
): Source<LiveList<T>> {
  const accept = table ? TABLE : undefined;

  async function list(signal: AbortSignal): Promise<Reflector<T>> {
    const reflector = new Reflector<T>();
    let next: string | undefined;
    do {
      const page = await api.json<Body>(path, {
        query: { ...query, limit: PAGE_SIZE, continue: next },
        accept,
        signal,
      });
      reflector.addPage(page);
      next = page.metadata?.continue;
    } while (next && !reflector.snapshot.truncated);
    return reflector;
  }

  async function watch(reflector: Reflector<T>, changed: () => void, outer: AbortSignal): Promise<void> {
    const silence = new AbortController();
    const signal = AbortSignal.any([outer, silence.signal]);
    const watching = { watch: true, allowWatchBookmarks: true, timeoutSeconds: WATCH_SECONDS };
    const options = { query: { ...query, ...watching, resourceVersion: reflector.version }, accept, signal };
    let [rest, timer] = ['', setTimeout(() => silence.abort(), SILENCE_MS)];
    try {
      for await (const text of textOf(await api.send(path, options))) {
        clearTimeout(timer);
        timer = setTimeout(() => silence.abort(), SILENCE_MS);
        const lines = (rest + text).split('\n');
        rest = lines.pop()!;
        const events = lines.filter(Boolean).map((line) => parseJson<{ type: string; object: Body }>(line));
        for (const { type, object } of events) reflector.apply(type, object);
        if (events.some(({ type }) => type !== 'BOOKMARK')) changed();
      }
    } catch (error) {
      // Some servers send no bookmarks. The next watch tells whether this one was still connected.
      if (!silence.signal.aborted) throw error;
    } finally {
      clearTimeout(timer);
    }
  }

  return async (emit, signal) => {
    for (let watchable = true; ; await sleep(watchable ? 500 : POLL_MS, signal)) {
      try {
        const reflector = await list(signal);
        emit(reflector.snapshot);
        for (; watchable; await sleep(PAUSE_MS, signal))
          await watch(reflector, () => emit(reflector.snapshot), signal).catch((error: unknown) => {
            if (!hasStatus(error, 403, 405)) throw error;
            watchable = false;
          });
      } catch (error) {
        if (!hasStatus(error, 410)) throw error;
      }
    }
  };
}

/** One object of a collection, or null while it does not exist. It needs only `get`, and is then polled. */
export function liveObject<T extends Item>(api: Api, collection: string, name: string): Source<T | null> {
  const fieldSelector = fieldTerm('metadata.name', name);
  const list = liveList<T>(api, collection, { query: { fieldSelector } });
  return async (emit, signal) => {
    await list(({ items }) => emit(items.find((item) => item.metadata.name === name) ?? null), signal).catch(
      (error: unknown) => {
        if (!hasStatus(error, 400, 403, 405)) throw error;
      },
    );
    for (; ; await sleep(POLL_MS, signal)) emit(await api.json<T>(collection + pathOf(name), { signal }));
  };
}
