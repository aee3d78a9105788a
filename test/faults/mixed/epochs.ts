/**
 * Rebuilds the committed history from everything that clients were shown. The server cannot replay it, because key
 * rotations and restores compact it.
 */
import { type Change, type Operation, Truth, type Watch } from '../../support/history/index.ts';
import { labelsOf, type Restore, type RunRecord } from './record.ts';

/** The history between two restores. */
export interface Epoch {
  /** The one that began it. */
  restore: Restore;
  next: Restore | undefined;
  /** Without the keys in `undated`. */
  truth: Truth;
  /** The revisions at which the restore wrote its objects. */
  restored: ReadonlySet<number>;
  /** Keys that may have been deleted at a revision that nobody saw. */
  undated: ReadonlySet<string>;
}

const BEGINNING: Restore = { start: -Infinity, end: -Infinity, floor: 0, contents: new Map() };

export const holds = ({ restore, next }: Pick<Epoch, 'restore' | 'next'>, revision: number): boolean =>
  revision >= restore.floor && revision < (next?.floor ?? Infinity);

/** Undefined for a watch that was shown nothing. */
export const firstRevision = ({ start, seen }: Watch): number | undefined =>
  start.type === 'after' ? start.revision : seen.find(({ type }) => type !== 'compacted')?.revision;

export const lastRevision = (watch: Watch): number | undefined =>
  watch.seen.findLast(({ type }) => type !== 'compacted')?.revision ?? firstRevision(watch);

/** Without a value, a deletion. */
function change(key: string, revision: number, value?: string): Change {
  const type = value === undefined ? 'delete' : 'put';
  return { key, revision, type, value: value ?? '', labels: labelsOf(key), batch: revision };
}

function* sightings({ operations, lists, watches }: RunRecord): Generator<Change> {
  for (const { key, request, outcome } of operations)
    if (request.type === 'put' && outcome.type === 'done') yield change(key, outcome.revision!, request.value);
  for (const { records } of lists) for (const { key, revision, value } of records) yield change(key, revision, value);
  for (const { watch } of watches)
    for (const sight of watch.seen)
      if ('key' in sight) yield change(sight.key, sight.revision, sight.type === 'deleted' ? undefined : sight.value);
}

/** `conflicts`: revisions that clients saw as different changes. */
export function epochsOf(record: RunRecord): { epochs: Epoch[]; conflicts: string[] } {
  const byRevision = new Map<number, Change>();
  const conflicts = new Set<string>();
  for (const seen of sightings(record)) {
    const known = byRevision.get(seen.revision);
    if (known === undefined) byRevision.set(seen.revision, seen);
    else if (known.key !== seen.key || known.value !== seen.value)
      conflicts.add(`revision ${seen.revision} is both ${known.key}=${known.value} and ${seen.key}=${seen.value}`);
  }
  const changes = [...byRevision.values()].sort((a, b) => a.revision - b.revision);
  const deleted = new Set(changes.filter(({ type }) => type === 'delete').map(({ key }) => key));
  const unseen = record.operations.filter(
    ({ key, request, outcome }) => request.type === 'delete' && outcome.type !== 'failed' && !deleted.has(key),
  );
  const restores = [BEGINNING, ...record.restores];
  const epochs = restores.map((restore, i) => epochOf(restore, restores[i + 1], changes, unseen));
  return { epochs, conflicts: [...conflicts] };
}

function epochOf(restore: Restore, next: Restore | undefined, all: Change[], unseenDeletes: Operation[]): Epoch {
  const undated = new Set(
    unseenDeletes
      .filter(({ start }) => start >= restore.start && start < (next?.end ?? Infinity))
      .map(({ key }) => key),
  );
  const changes = all.filter(({ key, revision }) => holds({ restore, next }, revision) && !undated.has(key));
  const first = new Map(changes.toReversed().map((each) => [each.key, each]));
  const restored = new Set<number>();
  for (const [key, value] of restore.contents) {
    if (undated.has(key)) continue;
    const seen = first.get(key);
    // An object that was replaced before anybody saw it gets a made-up revision.
    const written = seen?.value === value ? seen : change(key, restore.floor - 1 - restored.size, value);
    if (written !== seen) changes.push(written);
    restored.add(written.revision);
  }
  return { restore, next, truth: new Truth(changes), restored, undated };
}
