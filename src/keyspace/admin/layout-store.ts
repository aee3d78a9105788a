import type { Location } from '../../protocol/groups/placement.ts';
import { atRevision } from '../../protocol/storage/at-revision.ts';
import { putJson, readJson } from '../../protocol/storage/json-record.ts';
import { type Keyspace, type Operation, OverloadedError } from '../../protocol/storage/keyspace.ts';
import { LAYOUT_KEY, type Layout } from '../../protocol/storage/layout.ts';

const ATTEMPTS = 20;

export const putLayout = (layout: Layout): Operation => putJson(LAYOUT_KEY, layout);

/** One shard's {@link Layout} record. Writes are conditional on its revision, so concurrent changes are not lost. */
export class LayoutStore {
  readonly #shard: Keyspace;

  constructor(shard: Keyspace) {
    this.#shard = shard;
  }

  /** Reads with a quorum, which also wakes the group. */
  read(): Promise<Layout | undefined> {
    return this.update((layout) => layout);
  }

  /** Stores the result of `change` if it differs, retrying on conflict. */
  async update<T extends Layout | undefined>(change: (layout: Layout | undefined) => T): Promise<T> {
    const key = LAYOUT_KEY;
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      const { value: before, revision } = (await readJson<Layout>(this.#shard, key)) ?? {};
      const after = change(before);
      if (after === undefined || JSON.stringify(after) === JSON.stringify(before)) return after;
      const condition = atRevision(key, revision);
      if ((await this.#shard.propose({ conditions: [condition], operations: [putLayout(after)] })).ok) return after;
    }
    throw new OverloadedError('the layout of the shard keeps changing');
  }

  /** Records the location of a new id in an existing layout, unless the id already has one. */
  assign(id: number, location: Location): Promise<Layout | undefined> {
    return this.update((layout) => layout && { ...layout, locations: { [id]: location, ...layout.locations } });
  }
}
