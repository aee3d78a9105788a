/** Copies of large views in the ControlLoops object's storage, which outlast hibernation and eviction. Safe to lose. */

import type { Revision } from '../../protocol/storage/keyspace.ts';
import { shareWith } from '../../util/structural-sharing.ts';
import { bytesAfter, type Changes, type Entry, type Snapshot, Summaries } from './view-snapshot.ts';

type Storage = Pick<DurableObjectStorage, 'get' | 'put' | 'delete'>;

const INDEX_KEY = 'views';
const MAX_VIEWS = 16;
/** Well below the limit of a row, because a stored string is not shared. */
const CHUNK_BYTES = 256 << 10;

interface Head {
  id: string;
  /** Of the code, the epoch and the view. */
  version: string;
  revision: Revision;
  chunks: string[];
}

function chunksOf(entries: readonly Entry<unknown>[]): Entry<unknown>[][] {
  const chunks: Entry<unknown>[][] = [];
  let room = 0;
  for (const entry of entries) {
    if (room <= 0) {
      chunks.push([]);
      room = CHUNK_BYTES;
    }
    const chunk = chunks.at(-1)!;
    room -= bytesAfter(entry, chunk.at(-1));
    chunk.push(entry);
  }
  return chunks;
}

export class ViewStore {
  readonly #storage: Storage;
  readonly #mayWrite: () => boolean;
  /** Least recently saved first. */
  #index: Promise<Head[]> | undefined;

  constructor(storage: Storage, mayWrite: () => boolean) {
    [this.#storage, this.#mayWrite] = [storage, mayWrite];
  }

  /** `spend` gets the number of entries before each chunk is taken in. */
  async load(
    id: string,
    version: string,
    spend: (entries: number) => Promise<void>,
  ): Promise<Snapshot<unknown> | undefined> {
    const head = (await this.#heads()).find((each) => each.id === id);
    if (head?.version !== version) return undefined;
    let summaries = new Summaries<unknown>();
    for (const key of head.chunks) {
      const chunk = await this.#storage.get<Entry<unknown>[]>(key);
      // A newer copy has replaced it meanwhile.
      if (chunk === undefined) return undefined;
      await spend(chunk.length);
      const changes: Changes<unknown> = new Map();
      for (const [i, entry] of chunk.entries()) {
        entry.summary = shareWith(entry.summary, chunk[i - 1]?.summary);
        changes.set(entry.key, entry);
      }
      summaries = summaries.with(changes);
    }
    return { revision: head.revision, summaries };
  }

  /** The writes start in one turn, so the platform commits them together. */
  async save(id: string, version: string, { revision, summaries }: Snapshot<unknown>): Promise<void> {
    const heads = await this.#heads();
    if (!this.#mayWrite()) return;
    const own = heads.findIndex((each) => each.id === id);
    const [dropped] = own >= 0 || heads.length >= MAX_VIEWS ? heads.splice(Math.max(own, 0), 1) : [];
    const chunks = new Map(chunksOf(summaries.all).map((chunk) => [`view ${crypto.randomUUID()}`, chunk]));
    heads.push({ id, version, revision, chunks: [...chunks.keys()] });
    await Promise.all([
      this.#storage.put(INDEX_KEY, JSON.stringify(heads)),
      ...(dropped?.chunks ?? []).map((key) => this.#storage.delete(key)),
      ...Array.from(chunks, ([key, chunk]) => this.#storage.put(key, chunk)),
    ]);
  }

  #heads(): Promise<Head[]> {
    this.#index ??= this.#storage.get<string>(INDEX_KEY).then((text = '[]') => JSON.parse(text) as Head[]);
    return this.#index;
  }
}
