import { parseJson } from '../../../src/protocol/storage/json-record.ts';
import { LAYOUT_KEY, type Layout } from '../../../src/protocol/storage/layout.ts';
import { decodeRecord } from '../../../src/protocol/storage/records.ts';
import type { StateMachine } from '../../keyspace/state.ts';

/** Caches the shard's {@link Layout} until its record changes. A stale one would move leaders to the wrong place. */
export class StoredLayout {
  readonly #state: () => StateMachine;
  #cached: { layout: Layout | undefined } | undefined;

  constructor(state: () => StateMachine) {
    this.#state = state;
  }

  get current(): Layout | undefined {
    if (this.#cached === undefined) {
      const record = this.#state().get(LAYOUT_KEY)?.record;
      this.#cached = { layout: parseJson<Layout>(record && decodeRecord(record)) };
    }
    return this.#cached.layout;
  }

  /** Whether a replica is where the leader should be; undefined without a layout. */
  prefers(id: number): boolean | undefined {
    const layout = this.current;
    return layout && layout.locations[id] === layout.placement.locations[0];
  }

  applied(changes: readonly { version: { key: string } }[]): void {
    if (changes.some(({ version }) => version.key === LAYOUT_KEY)) this.invalidate();
  }

  invalidate(): void {
    this.#cached = undefined;
  }
}
