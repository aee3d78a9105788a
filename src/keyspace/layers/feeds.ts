import type { Revision, Selector } from '../../protocol/storage/keyspace.ts';
import { isolateMemory, type MemoryBudget } from '../../util/memory-budget.ts';
import { Feed, type FeedDependencies, type Interest } from './feed.ts';

/** From this many single-key feeds in a collection on, further watches share one feed of the whole collection. */
const SINGLE_KEYS = 8;

/** The feeds of one shard in this isolate: at most one per interest, so that equal watches share a stream. */
export class Feeds {
  readonly #feeds = new Map<string, Feed>();
  readonly budget: MemoryBudget;
  /** How many feeds there are of single keys, by collection. */
  readonly #singleKeys = new Map<string, number>();

  constructor(budget: MemoryBudget = isolateMemory) {
    this.budget = budget;
  }

  get size(): number {
    return this.#feeds.size;
  }

  /** A feed that includes the events of this interest, if there is one. */
  find({ prefix, selector }: Interest): Feed | undefined {
    const own = this.#feeds.get(nameOf(prefix, selector));
    return own ?? (selector === undefined && isKey(prefix) ? this.#feeds.get(nameOf(collectionOf(prefix))) : undefined);
  }

  /** Starts a feed after `position`. Call it only if {@link find} found none. */
  begin(wanted: Interest, position: Revision, deps: FeedDependencies): Feed {
    const collection = collectionOf(wanted.prefix);
    const many = isSingleKey(wanted) && (this.#singleKeys.get(collection) ?? 0) >= SINGLE_KEYS;
    const interest = many ? { prefix: collection } : wanted;
    const feed = new Feed(interest, position, deps, this.budget, this.#ended);
    this.#feeds.set(nameOf(interest.prefix, interest.selector), feed);
    this.#count(interest, 1);
    return feed;
  }

  readonly #ended = ({ interest }: Feed): void => {
    this.#feeds.delete(nameOf(interest.prefix, interest.selector));
    this.#count(interest, -1);
  };

  #count(interest: Interest, change: number): void {
    if (!isSingleKey(interest)) return;
    const collection = collectionOf(interest.prefix);
    const count = (this.#singleKeys.get(collection) ?? 0) + change;
    if (count > 0) this.#singleKeys.set(collection, count);
    else this.#singleKeys.delete(collection);
  }
}

const isSingleKey = ({ prefix, selector }: Interest): boolean => selector === undefined && isKey(prefix);
const isKey = (prefix: string): boolean => !prefix.endsWith('/');
const collectionOf = (key: string): string => key.slice(0, key.lastIndexOf('/') + 1);
/** A client chooses the name in a prefix, and may put any text there. */
const nameOf = (prefix: string, selector?: Selector): string => JSON.stringify([prefix, selector]);
