/** The column `mark` of a log row: a checksum, how far the commit index was behind the entry, and whether it is a resume point. */
import { checksum } from '../../keyspace/checksum.ts';
import { type LogMark, MAX_MARK_LAG } from '../../raft/types.ts';

const FLAGS = 2 * (MAX_MARK_LAG + 1);

const markOf = (entryChecksum: number, flags: number): number =>
  (checksum(`${entryChecksum} ${flags}`) >>> 0) * FLAGS + flags;

export const encodeMark = (index: number, entryChecksum: number, { commit, resumes }: LogMark): number =>
  markOf(entryChecksum, 2 * (index - commit) + Number(resumes));

/** Undefined if the value is absent, corrupt, or left from the entry that had the row before. */
export function decodeMark(index: number, entryChecksum: unknown, value: unknown): LogMark | undefined {
  if (typeof value !== 'number' || typeof entryChecksum !== 'number') return undefined;
  const flags = value % FLAGS;
  if (value !== markOf(entryChecksum, flags)) return undefined;
  return { commit: index - (flags >> 1), resumes: flags % 2 === 1 };
}
