/** Faults that the watch checker must find. `test/faults/watches/main.ts --mutations` also tries them on real servers. */
import type { Guard } from '../guards.ts';

const test = 'test/unit/harness/watch-checker.test.ts > finds every watch and list in agreement with the writes';

export const guards: Guard[] = [
  {
    guard: 'encoded events are not identified by their first record, last revision and count, as in 0.4.0',
    file: 'src/apiserver/registry/watch/encoded-events.ts',
    find: '[events, ',
    replace: '[objectId(changes[0]!.record), changes.at(-1)!.record.modRevision, events.length, ',
    test,
  },
  {
    guard: 'a watch that was busy loses no event',
    file: 'src/keyspace/layers/feed-log.ts',
    find: 'if (wanted.length > 0) return wanted;',
    replace: 'if (wanted.length > 0) return wanted.slice(-1);',
    test,
  },
  {
    guard: 'a resumed watch repeats no event',
    file: 'src/keyspace/layers/shared-watches.ts',
    find: 'this.#position = start.revision;',
    replace: 'this.#position = start.revision - 1;',
    test,
  },
  {
    guard: 'an object that enters a selection is added, not modified',
    file: 'durable-objects/keyspace/watch-frames.ts',
    find: "return is ? 'added' : undefined;",
    replace: "return is ? (replaced ? 'modified' : 'added') : undefined;",
    test,
  },
  {
    guard: 'a bookmark is not ahead of the events',
    file: 'src/apiserver/registry/watch/encoder.ts',
    find: 'resourceVersion: String(revision),',
    replace: 'resourceVersion: String(revision + 5),',
    test,
  },
  {
    guard: 'a list applies the field selectors that the index cannot decide',
    file: 'src/apiserver/registry/custom-fields.ts',
    find: 'page.records.filter((record) => this.#matches(record))',
    replace: 'page.records',
    test,
  },
];
