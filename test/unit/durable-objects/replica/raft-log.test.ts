import { expect, it } from 'vitest';
import type { Entry } from '../../../../durable-objects/raft/types.ts';
import { RaftLog, writeEntries } from '../../../../durable-objects/replica/sql/raft-log.ts';
import { memorySql } from '../../../support/sqlite.ts';

it('keeps term and vote over a restart, also when only one of them has changed (Raft §5.2)', () => {
  const sql = memorySql();
  const open = () => new RaftLog(sql, [1, 2, 3]);
  for (const [term, vote] of [
    [1, 2],
    [2, 0],
    [2, 3],
    [3, 3],
  ] as const) {
    const log = open();
    log.noteHardState({ term, vote, commit: 0 });
    log.writeHardState();
    expect(open().initialState().hardState).toEqual({ term, vote, commit: 0 });
  }
});

it('keeps over a restart that a change of membership is committed: the old members are not to be asked for votes', () => {
  const sql = memorySql();
  const log = new RaftLog(sql, [1, 2, 3]);
  const add = (index: number, type: Entry['type'], commit: number) => {
    log.append([{ index, term: 1, type, data: new Uint8Array(1) }]);
    log.noteHardState({ term: 1, vote: 1, commit });
    log.writeHardState();
    return new RaftLog(sql, []).initialState().hardState.commit;
  };
  add(1, 'normal', 0);
  expect(add(2, 'membership', 1)).toBe(1);
  expect(add(3, 'normal', 2)).toBe(2);
});

it('takes the commit index from the last row, unless an earlier release has reused that', () => {
  const sql = memorySql();
  const entry = (index: number): Entry => ({ index, term: 1, type: 'normal', data: Uint8Array.of(index) });
  const commit = () => new RaftLog(sql, [1, 2, 3]).initialState().hardState.commit;
  new RaftLog(sql, [1, 2, 3]).append([entry(1), entry(2)], { commit: 2, resumes: false });
  expect(commit()).toBe(2);
  writeEntries(sql, [entry(3)]);
  sql.exec('UPDATE log SET mark = (SELECT mark FROM log WHERE entry = 2) WHERE entry = 3');
  expect(commit()).toBe(0);
});
