/** Checks the record of one cluster of a mixed run. */
import { checkWatch, listsShowOneState, type Operation, revisionsRise } from '../../support/history/index.ts';
import { type Epoch, epochsOf, firstRevision, holds, lastRevision } from './epochs.ts';
import type { Copy, EndedWatch, Merge, RunRecord } from './record.ts';

export const CHECKS = {
  revisions: 'each revision is one change, and revisions rise in real time',
  writes: 'every change is a write that was not refused and began after the last restore, applied once',
  deletes: 'every acknowledged delete took effect',
  merges: 'no patch of the shared object undid another',
  lists: 'every list has all acknowledged writes and is the state at its revision',
  copies: 'every snapshot and clone is the state at one revision, and not a stale one',
  restores: 'nothing was served from a restore in progress',
  watches: 'no watch skipped or repeated an event',
  expiry: 'every watch got 410 at a restore, and otherwise only at a data key rotation',
} as const;

export type Faults = Record<keyof typeof CHECKS, string[]>;

export function checkRecord(record: RunRecord): Faults {
  const { epochs, conflicts } = epochsOf(record);
  const each = (check: (record: RunRecord, epoch: Epoch) => string[]): string[] =>
    epochs.flatMap((epoch) => check(record, epoch));
  return {
    revisions: [...conflicts, ...revisionsRise(record.operations)],
    writes: each(checkWrites),
    deletes: each(checkDeletes),
    merges: each(checkMerges),
    lists: each(checkLists),
    copies: each(checkCopies),
    restores: each(checkRestore),
    watches: each(checkWatches),
    expiry: record.watches.flatMap((watch) => checkExpiry(record, watch)),
  };
}

const revisionOf = ({ outcome }: Operation): number | undefined =>
  outcome.type === 'done' ? outcome.revision : undefined;

const highest = (revisions: Iterable<number | undefined>): number =>
  [...revisions].reduce<number>((most, revision) => Math.max(most, revision ?? 0), 0);

const acknowledgedBefore = ({ operations }: RunRecord, time: number): number =>
  highest(operations.filter(({ end }) => end < time).map(revisionOf));

const within = ({ restore, next }: Epoch, { start }: { start: number }): boolean =>
  start > restore.end && start < (next?.start ?? Infinity);

const watchesOf = ({ watches }: RunRecord, epoch: Epoch): EndedWatch['watch'][] =>
  watches.map(({ watch }) => watch).filter((watch) => holds(epoch, firstRevision(watch) ?? -1));

function checkWrites({ operations, rotations }: RunRecord, { truth, restore, restored }: Epoch): string[] {
  const writes = new Map<string, Operation>();
  for (const operation of operations) {
    const { key, request, outcome } = operation;
    if (outcome.type !== 'failed') writes.set(`${key}=${request.type === 'put' ? request.value : ''}`, operation);
  }
  const applied = new Set<Operation>();
  return truth.steps.flatMap(({ key, value, revision, replaced }) => {
    const isRewrite = replaced?.value === value && rotations.some(({ from, to }) => revision > from && revision <= to);
    if (isRewrite || restored.has(revision)) return [];
    const write = writes.get(`${key}=${value}`);
    const what = `${value === '' ? `the deletion of ${key}` : `${key}=${value}`} at ${revision}`;
    if (write === undefined) return [`${what} was refused or never requested`];
    if (write.start < restore.start) return [`${what} began before the restore`];
    return applied.size === applied.add(write).size ? [`${what} was applied before`] : [];
  });
}

/** Those that no watch reported. The others are part of the history. */
function checkDeletes(record: RunRecord, epoch: Epoch): string[] {
  const watches = watchesOf(record, epoch).filter(({ label }) => label === undefined);
  const lists = record.lists.filter(({ revision }) => holds(epoch, revision));
  const unreported = record.operations.filter(
    ({ key, request, outcome }) => request.type === 'delete' && outcome.type === 'done' && epoch.undated.has(key),
  );
  return unreported.flatMap(({ key, start, end }) => {
    const before = acknowledgedBefore(record, start);
    const after =
      record.operations
        .filter((later) => later.start > end)
        .map(revisionOf)
        .find(Boolean) ?? Infinity;
    const witness = watches.find((watch) => firstRevision(watch)! <= before && lastRevision(watch)! >= after);
    if (witness !== undefined) return [`${witness.name} did not report the deletion of ${key}`];
    const list = lists.find((each) => each.start > end && each.records.some((shown) => shown.key === key));
    // A delete beside a restore may have come before it.
    return list !== undefined && start > epoch.restore.end ? [`${key} is listed at ${list.revision}`] : [];
  });
}

function checkMerges({ merges }: RunRecord, epoch: Epoch): string[] {
  const latest = new Map<string, string>();
  const check = ({ client, revision, fields }: Merge): string[] => {
    const undone = [...latest].filter(([other, value]) => (fields[other] ?? '') < value);
    latest.set(client, fields[client]!);
    return undone.map(([other, value]) => `${other}=${value} is gone at ${revision}`);
  };
  return merges
    .filter(({ revision }) => holds(epoch, revision))
    .sort((a, b) => a.revision - b.revision)
    .flatMap(check);
}

function checkLists({ lists, operations }: RunRecord, epoch: Epoch): string[] {
  const own = lists
    .filter(({ revision }) => holds(epoch, revision))
    .map((list) => ({ ...list, records: list.records.filter(({ key }) => !epoch.undated.has(key)) }));
  return listsShowOneState(own, operations, epoch.truth);
}

function checkCopies(record: RunRecord, epoch: Epoch): string[] {
  return record.copies.filter((copy) => within(epoch, copy)).flatMap((copy) => checkCopy(record, epoch, copy));
}

function checkCopy(record: RunRecord, { truth, undated }: Epoch, { name, start, revision, contents }: Copy): string[] {
  const floor = acknowledgedBefore(record, start);
  if (revision !== undefined && revision < floor) return [`${name} is of ${revision}, after ${floor} was acknowledged`];
  // A copy has no versions, so it cannot date a write without a response that nobody else saw.
  const committed = new Set(truth.steps.map(({ value }) => value));
  const skipped = new Set(undated);
  for (const { key, request, outcome } of record.operations)
    if (request.type === 'put' && outcome.type === 'unknown' && contents.get(key) === request.value)
      if (!committed.has(request.value)) skipped.add(key);

  const differing = new Set([...contents.keys()].filter((key) => !skipped.has(key)));
  for (const step of truth.steps) {
    if (step.revision > (revision ?? floor) && (revision !== undefined || differing.size === 0)) break;
    if (skipped.has(step.key) || (contents.get(step.key) ?? '') === step.value) differing.delete(step.key);
    else differing.add(step.key);
  }
  if (differing.size === 0) return [];
  return [
    revision === undefined ? `${name} matches no revision` : `${name} differs at ${revision} in ${[...differing]}`,
  ];
}

function checkRestore(record: RunRecord, epoch: Epoch): string[] {
  const complete = highest(epoch.restored);
  const served = [
    ...record.lists.map(({ revision }) => revision),
    ...record.operations.map(revisionOf),
    ...record.watches.map(({ watch }) => watch.seen.find(({ type }) => type === 'synced')?.revision),
  ];
  return served
    .filter((revision) => revision !== undefined && holds(epoch, revision) && revision < complete)
    .map((revision) => `revision ${revision} was served, but the restore wrote until ${complete}`);
}

function checkWatches(record: RunRecord, epoch: Epoch): string[] {
  const until = epoch.next === undefined ? record.delivered : undefined;
  return watchesOf(record, epoch).flatMap((watch) => {
    const seen = watch.seen.filter((sight) => !('key' in sight && epoch.undated.has(sight.key)));
    const { name, prefix, label, start } = watch;
    return checkWatch({ name, prefix, label, start, seen }, epoch.truth, until);
  });
}

function checkExpiry({ restores, rotations }: RunRecord, { watch, end }: EndedWatch): string[] {
  const [first, last = 0] = [firstRevision(watch), lastRevision(watch)];
  const expired = watch.seen.at(-1)?.type === 'compacted';
  const next = restores.find(({ floor }) => first !== undefined && first < floor);
  if (next !== undefined && (last >= next.floor || !expired)) return [`${watch.name} outlasted a restore`];
  const isExplained =
    restores.some(({ start, floor }) => start < end && last < floor) ||
    rotations.some(({ start, to }) => start < end && last < to);
  return expired && !isExplained ? [`${watch.name} got 410 at ${last}`] : [];
}
