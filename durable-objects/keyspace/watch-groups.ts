/** Watchers with the same prefix and selector form a group, for which each change is matched and encoded once. */
import type { Selector } from '../../src/protocol/storage/keyspace.ts';
import type { Few } from './few.ts';
import type { Scope } from './watch-frames.ts';
import { equalitiesOf, WatchIndex } from './watch-index.ts';

/** An upper estimate of the heap of an idle watcher with a group of its own, besides its text, and of one entry of the index. */
const WATCHER_BYTES = 280;
const TERM_BYTES = 50;

export interface Group<Member extends object> {
  /** The scope as JSON, which takes less memory than the objects. */
  readonly name: string;
  /** Which of the selector's equalities the index uses. */
  equality: number;
  members: number;
  live: Few<Member>;
}

type GivenScope = { prefix: string; selector?: Selector | undefined };

function nameOf({ prefix, selector: given }: GivenScope): string {
  const selector = given !== undefined && given.labels.length + given.fields.length > 0 ? given : undefined;
  return JSON.stringify([prefix, selector]);
}

export function scopeOf({ name }: { name: string }): Scope {
  const [prefix, selector] = JSON.parse(name) as [string, Selector | null];
  return { prefix, selector: selector ?? undefined };
}

const textBytes = (text: string): number => (/[^\0-\xff]/.test(text) ? 2 : 1) * text.length;

/** The most memory that a watcher of this scope takes while it is idle. */
export function watcherBytes(scope: GivenScope): number {
  const equalities = scope.selector === undefined ? [] : equalitiesOf(scope.selector);
  const indexed = equalities.map((terms) => terms.reduce((sum, term) => sum + TERM_BYTES + textBytes(term), 0));
  const termBytes = indexed.reduce((most, bytes) => Math.max(most, bytes), TERM_BYTES);
  return WATCHER_BYTES + textBytes(nameOf(scope)) + textBytes(scope.prefix) + termBytes;
}

export class Groups<Member extends object> {
  readonly #groups = new Map<string, Group<Member>>();
  readonly #index = new WatchIndex<Group<Member>>();

  join(scope: Scope): Group<Member> {
    const name = nameOf(scope);
    let group = this.#groups.get(name);
    if (group === undefined) {
      group = { name, equality: 0, members: 0, live: undefined };
      group.equality = this.#index.add(group, scope.prefix, scope.selector);
      this.#groups.set(name, group);
    }
    group.members++;
    return group;
  }

  leave(group: Group<Member>): void {
    if (--group.members > 0) return;
    const { prefix, selector } = scopeOf(group);
    this.#groups.delete(group.name);
    this.#index.delete(group, prefix, selector, group.equality);
  }

  /** A superset of the groups that cover `key` and select any of the stored `records`. */
  candidates(key: string, records: readonly Uint8Array[]): Set<Group<Member>> {
    return this.#index.candidates(key, records);
  }
}
