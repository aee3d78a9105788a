import type { Revision } from '../../protocol/storage/keyspace.ts';
import { isFromFuture } from '../../util/elapsed.ts';

type Storage = Pick<DurableObjectStorage, 'get' | 'put' | 'delete'>;

const lastUpdates = new WeakMap<Storage, Promise<void>>();

/**
 * What a controller has observed and no object records, such as when it first saw a taint. Upstream keeps this in memory.
 * Notes survive hibernation and restarts, but not a restore, a failover or a step back of the clock: without its note
 * a controller must take the cautious course. Whoever sets a note also removes it.
 */
export class Notes {
  readonly #storage: Storage;
  readonly #epoch: Revision;
  readonly #mayWrite: () => boolean;
  readonly #now: () => number;
  readonly #onRead: ((bytes: number) => void) | undefined;

  constructor(
    storage: Storage,
    epoch: Revision,
    mayWrite: () => boolean,
    onRead?: (bytes: number) => void,
    now: () => number = Date.now,
  ) {
    this.#now = now;
    [this.#storage, this.#epoch, this.#mayWrite, this.#onRead] = [storage, epoch, mayWrite, onRead];
  }

  async get<T>(key: string): Promise<T | undefined> {
    const text = await this.#storage.get<string>(`note ${key}`);
    this.#onRead?.(text?.length ?? 0);
    return this.#valueIn(text) as T | undefined;
  }

  #valueIn(text = '[]'): unknown {
    const [epoch, value, at = 0] = JSON.parse(text) as [Revision?, unknown?, number?];
    return epoch === this.#epoch && !isFromFuture(at, this.#now()) ? value : undefined;
  }

  /** Takes JSON, or undefined to remove the note. Writes a row only if it changes. */
  async set(key: string, value: unknown): Promise<void> {
    const text = value === undefined ? undefined : JSON.stringify(value);
    const stored = await this.#storage.get<string>(`note ${key}`);
    const isSame = text === undefined ? stored === undefined : JSON.stringify(this.#valueIn(stored)) === text;
    if (isSame || !this.#mayWrite()) return;
    if (text === undefined) await this.#storage.delete(`note ${key}`);
    else await this.#storage.put(`note ${key}`, `[${this.#epoch},${text},${this.#now()}]`);
  }

  /** For a note that several items change. Updates take turns, so none is lost. */
  update<T>(key: string, change: (value: T | undefined) => T | undefined): Promise<void> {
    const apply = async (): Promise<void> => this.set(key, change(await this.get<T>(key)));
    const done = (lastUpdates.get(this.#storage) ?? Promise.resolve()).then(apply, apply);
    lastUpdates.set(this.#storage, done);
    return done;
  }
}
