/** Builds a watch's frames from changes, history and state. Each is bounded in size and in the work behind it. */

import type { Revision, Selector } from '../../src/protocol/storage/keyspace.ts';
import { restampRecord } from '../../src/protocol/storage/records.ts';
import { matches } from '../../src/protocol/storage/selector-match.ts';
import { type EventType, encodeEvents, FRAME_BYTES, type StoredEvent } from '../../src/protocol/wire/watch.ts';
import { blockEnd, type Span } from './history-index.ts';
import { listPage } from './list.ts';
import type { Change, StateMachine } from './state.ts';
import { rangeOf } from './storage.ts';

/** Bytes of history read for one frame, also if the selector rejects all of it. */
const SCAN_BYTES = 1 << 20;
/** What reading a version costs besides its bytes. */
const VERSION_BYTES = 1 << 10;
/** What it costs to index a change by its key. */
const CHANGE_BYTES = 256;

export interface Scope {
  readonly prefix: string;
  readonly selector: Selector | undefined;
}

export interface MatchedChange extends Change {
  type: EventType;
}

/** What a change means under a selector; undefined if the object matches neither before nor after it. */
export function eventType({ version, replaced }: Change, selector: Selector | undefined): EventType | undefined {
  if (selector === undefined) return version.deleted ? 'deleted' : version.previous > 0 ? 'modified' : 'added';
  const was = replaced !== undefined && matches(replaced.record, selector);
  const is = !version.deleted && matches(version.record, selector);
  if (was) return is ? 'modified' : 'deleted';
  return is ? 'added' : undefined;
}

export const changeBytes = ({ version, replaced }: Change): number =>
  VERSION_BYTES + version.record.length + (replaced?.record.length ?? 0);

const recordOf = ({ type, version, replaced }: MatchedChange): Uint8Array =>
  (type === 'deleted' ? replaced! : version).record;

/** A deleted object is shown as it last matched, under the new revision. */
function eventOf(change: MatchedChange): StoredEvent {
  const { type, version } = change;
  return { type, record: type === 'deleted' ? restampRecord(recordOf(change), version.revision) : version.record };
}

export const eventsFrame = (changes: readonly MatchedChange[], through: Revision): Uint8Array =>
  encodeEvents('events', through, changes.map(eventOf));

/** Removes and returns the changes that fill one frame. */
export function takeFrame(changes: MatchedChange[]): MatchedChange[] {
  let count = 0;
  for (let bytes = 0; count < changes.length && bytes < FRAME_BYTES; count++) bytes += recordOf(changes[count]!).length;
  return changes.splice(0, count);
}

/** The next events above a revision. They are complete up to `through`; `scanned` is the bytes read to find them. */
export function historyFrame(
  state: StateMachine,
  { prefix, selector }: Scope,
  after: Revision,
): { frame: Uint8Array | undefined; through: Revision; scanned: number } {
  const changes: MatchedChange[] = [];
  const { historyIndex, scalars } = state;
  const indexed = (): number =>
    CHANGE_BYTES * historyIndex.reads.changes + (VERSION_BYTES / 2) * historyIndex.reads.records;
  let [bytes, scanned, through] = [0, 0, after];
  const isFull = (): boolean => bytes >= FRAME_BYTES || scanned >= SCAN_BYTES;
  const read = (spans: readonly Span[]): Revision | undefined => {
    for (const span of spans)
      for (const version of state.history(span.after, rangeOf(prefix), selector, span.through)) {
        const needed = !version.rejected && version.previous > 0 && (version.deleted || selector !== undefined);
        const change = { version, replaced: needed ? state.version(version.previous) : undefined };
        const type = version.rejected ? undefined : eventType(change, selector);
        scanned += changeBytes(change);
        if (type !== undefined) {
          changes.push({ ...change, type });
          bytes += recordOf(changes.at(-1)!).length;
        }
        if (isFull()) return version.revision;
      }
    return undefined;
  };
  while (through < scalars.revision && !isFull()) {
    const [block, before] = [{ after: through, through: Math.min(blockEnd(through), scalars.revision) }, indexed()];
    const spans = historyIndex.narrow(block, prefix, selector);
    scanned += VERSION_BYTES + indexed() - before;
    through = read(spans) ?? block.through;
  }
  return { frame: changes.length > 0 ? eventsFrame(changes, through) : undefined, through, scanned };
}

/** The next objects of the state at a revision. `next` is the key to continue after, or undefined at the end. */
export function stateFrame(
  state: StateMachine,
  { prefix, selector }: Scope,
  revision: Revision,
  after: string,
): { frame: Uint8Array | undefined; next: string | undefined } {
  const query = { prefix, after: after || undefined, limit: 0, revision, selector, term: undefined, keysOnly: false };
  const { records, more, lastKey } = listPage(state, query, FRAME_BYTES);
  const events = records.map((record): StoredEvent => ({ type: 'added', record }));
  return {
    frame: events.length > 0 ? encodeEvents('state', revision, events) : undefined,
    next: more ? (lastKey ?? after) : undefined,
  };
}
