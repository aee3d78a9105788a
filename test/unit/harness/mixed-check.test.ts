import { expect, test } from 'vitest';
import { PREFIX } from '../../faults/history.ts';
import { type CHECKS, checkRecord } from '../../faults/mixed/check.ts';
import { type Contents, RunRecord } from '../../faults/mixed/record.ts';
import type { Operation, Outcome, Sight } from '../../support/history/index.ts';

const FLOOR = 1_000;
const EXPIRED: Sight = { type: 'compacted', revision: 0 };

const done = (revision?: number): Outcome => ({ type: 'done', revision });

function write(start: number, name: string, value: string | undefined, outcome: Outcome): Operation {
  const request: Operation['request'] = value === undefined ? { type: 'delete' } : { type: 'put', value };
  const end = outcome.type === 'unknown' ? Infinity : start + 1;
  return { client: 'writer', key: PREFIX + name, start, end, request, outcome };
}

/** From `a=1@10 b=2@11`; revisions are optional. */
function parse(text: string): { key: string; value: string; revision: number }[] {
  return text.split(' ').map((word) => {
    const [name, value, revision] = word.split(/[=@]/);
    return { key: PREFIX + name, value: value!, revision: Number(revision) };
  });
}

const contents = (text: string): Contents => new Map(parse(text).map(({ key, value }) => [key, value]));
const events = (type: 'added' | 'modified' | 'deleted', text: string): Sight[] =>
  parse(text).map((each) => ({ type, ...each }));

function list(record: RunRecord, start: number, revision: number, text: string): void {
  const records = parse(text);
  record.lists.push({ client: 'lister', prefix: PREFIX, revision, records, start, end: start + 1, linearizable: true });
}

interface Run {
  record: RunRecord;
  /** What the watches before and after the restore saw. */
  early: Sight[];
  late: Sight[];
}

/** Writes, a snapshot, a clone, a data key rotation (revisions 15 and 16), a restore of the snapshot, more writes. */
function correctRun(): Run {
  const record = new RunRecord();
  record.operations.push(
    write(10, 'a', '1', done(10)),
    write(20, 'b', '2', done(11)),
    write(30, 'a', '3', done(12)),
    write(40, 'b', undefined, done()),
    write(50, 'c', '4', { type: 'unknown' }),
    write(52, 'd', '5', { type: 'unknown' }),
    write(54, 'e', '6', { type: 'failed' }),
    write(70, 'a', '7', done(17)),
    write(110, 'b', '8', done(FLOOR + 10)),
    write(120, 'f', '9', done(FLOOR + 11)),
  );
  record.merges.push(
    { client: 'one', revision: 10, fields: { one: '1' } },
    { client: 'other', revision: 12, fields: { one: '1', other: '3' } },
    { client: 'one', revision: FLOOR + 10, fields: { one: '8' } },
  );
  record.copies.push(
    { name: 'snapshot', start: 25, revision: 11, contents: contents('a=1 b=2') },
    { name: 'clone', start: 35, revision: undefined, contents: contents('a=3 c=4') },
  );
  record.rotations.push({ start: 60, from: 14, to: 16 });
  record.restores.push({ start: 90, end: 100, floor: FLOOR, contents: contents('a=1 b=2') });
  list(record, 35, 12, 'a=3@12 b=2@11');
  list(record, 130, FLOOR + 11, 'a=1@1001 b=8@1010 f=9@1011');
  const early = [
    ...events('added', 'a=1@10 b=2@11'),
    ...events('modified', 'a=3@12'),
    ...events('deleted', 'b=2@13'),
    ...events('added', 'c=4@14'),
    ...events('modified', 'a=3@15 c=4@16 a=7@17'),
    EXPIRED,
  ];
  const late = [...events('modified', 'b=8@1010'), ...events('added', 'f=9@1011')];
  watch(record, 9, early, 95);
  watch(record, FLOOR + 5, late, 140);
  record.delivered = FLOOR + 11;
  return { record, early, late };
}

function watch(record: RunRecord, revision: number, seen: Sight[], end: number): void {
  record.watches.push({ watch: { name: 'watch', prefix: PREFIX, start: { type: 'after', revision }, seen }, end });
}

const faultsOf = ({ record }: Run): string[] => Object.values(checkRecord(record)).flat();

test('accepts a correct run', () => {
  expect(faultsOf(correctRun())).toEqual([]);
});

test('accepts changes that nobody saw because a rotation ended the watches', () => {
  const run = correctRun();
  run.early.splice(3, Infinity, EXPIRED);
  run.record.watches[0]!.end = 65;
  expect(faultsOf(run)).toEqual([]);
});

const PLANTED: [fault: string, check: keyof typeof CHECKS, message: string, plant: (run: Run) => unknown][] = [
  ['a lost create', 'lists', 'listed', ({ record }) => list(record, 130, 1011, 'a=1@1001 b=8@1010')],
  ['a lost update', 'lists', 'listed', ({ record }) => list(record, 35, 12, 'a=1@10 b=2@11')],
  ['a stale list', 'lists', 'after 12 was acknowledged', ({ record }) => list(record, 35, 11, 'a=1@10 b=2@11')],
  ['a list from before a restore', 'lists', 'after 1011', ({ record }) => list(record, 130, 17, 'a=7@17 c=4@16')],
  [
    'a revision used twice',
    'revisions',
    'is both',
    ({ record }) => record.operations.push(write(20, 'x', '0', done(11))),
  ],
  ['a falling revision', 'revisions', 'got 5', ({ record }) => record.operations.push(write(80, 'x', '0', done(5)))],
  ['a refused write that is stored', 'writes', 'refused', ({ late }) => late.push(...events('added', 'e=6@1012'))],
  ['a write applied twice', 'writes', 'applied before', ({ late }) => late.push(...events('modified', 'f=9@1012'))],
  ['a write that crosses a restore', 'writes', 'began before', ({ late }) => late.push(...events('added', 'd=5@1012'))],
  [
    'a delete that crosses a restore',
    'writes',
    'began before',
    ({ late }) => late.push(...events('deleted', 'b=8@1012')),
  ],
  [
    'a deletion that nobody requested',
    'writes',
    'never requested',
    ({ late }) => late.push(...events('deleted', 'a=1@1012')),
  ],
  [
    'an object that survives a restore',
    'writes',
    'began before',
    ({ record }) => list(record, 130, 1011, 'a=1@1001 b=8@1010 c=4@1002 f=9@1011'),
  ],
  [
    'an object that a restore drops',
    'lists',
    'listed',
    ({ record }) => Object.assign(record.restores[0]!, { contents: contents('a=1 b=2 g=0') }),
  ],
  ['a restore that is served in part', 'restores', 'was served', ({ record }) => list(record, 95, 1000, 'b=2@1000')],
  ['a deletion that no watch reports', 'deletes', 'did not report', ({ early }) => early.splice(3, 1)],
  [
    'a deletion that is lost while nobody watches',
    'deletes',
    'is listed',
    ({ record }) => record.operations.push(write(125, 'f', undefined, done())),
  ],
  [
    'a patch that undoes another',
    'merges',
    'one=1 is gone',
    ({ record }) => Object.assign(record.merges[1]!, { fields: { other: '3' } }),
  ],
  [
    'a snapshot of another revision',
    'copies',
    'differs at 12',
    ({ record }) => Object.assign(record.copies[0]!, { revision: 12 }),
  ],
  ['a stale snapshot', 'copies', 'was acknowledged', ({ record }) => Object.assign(record.copies[0]!, { start: 35 })],
  [
    'a clone of two revisions',
    'copies',
    'no revision',
    ({ record }) => Object.assign(record.copies[1]!, { contents: contents('a=3 b=2 c=4') }),
  ],
  [
    'a stale clone',
    'copies',
    'no revision',
    ({ record }) => Object.assign(record.copies[1]!, { contents: contents('a=1 b=2') }),
  ],
  ['a skipped event', 'watches', 'at 12 is missing', ({ early }) => early.splice(2, 1)],
  ['a repeated event', 'watches', 'twice', ({ early }) => early.splice(2, 0, early[2]!)],
  ['a watch that stops', 'watches', 'at 1011 is missing', ({ late }) => late.pop()],
  ['a watch without 410 at a restore', 'expiry', 'outlasted', ({ early }) => early.pop()],
  ['a watch that continues after a restore', 'expiry', 'outlasted', ({ early, late }) => early.splice(-1, 0, ...late)],
  ['410 before any compaction', 'expiry', 'got 410', ({ record }) => watch(record, 12, [EXPIRED], 45)],
  ['410 above a compaction', 'expiry', 'got 410', ({ record }) => watch(record, 17, [EXPIRED], 80)],
];

test.each(PLANTED)('reports %s', (_, check, message, plant) => {
  const run = correctRun();
  plant(run);
  expect(checkRecord(run.record)[check]).toContainEqual(expect.stringContaining(message));
});
