/**
 * Lets the next instance continue from the log without a quorum. An entry's row is written before the entry commits, so
 * recording that commit costs another row. It is spared for leases and events: the next instance finds those entries *in
 * doubt*, serves all other keys at once, and settles them with its first round.
 */
import { type Format, writtenKeys } from '../../../../src/protocol/storage/commands.ts';
import { EVENTS_PREFIX, LEASES_PREFIX } from '../../../../src/protocol/storage/keyspace.ts';
import { type Entry, MAX_MARK_LAG, type ResumePoint } from '../../../raft/types.ts';
import type { RaftLog } from '../../sql/raft-log.ts';
import type { Core } from '../core.ts';
import type { Host } from '../host.ts';

/** Larger entries are not decoded again. */
const MAX_BYTES = 128 << 10;
/** After this long without a write the traffic has stopped, and every start would settle the same entries again. */
const MAX_DOUBT_MS = 60_000;

const mayBeInDoubt = (key: string): boolean => key.startsWith(LEASES_PREFIX) || key.startsWith(EVENTS_PREFIX);

/** Undefined unless the entry only writes keys, or drops old history. */
function keysIn({ type, data }: Entry, format: Format): string[] | undefined {
  if (type !== 'normal' || data.length > MAX_BYTES) return undefined;
  const command = data.length === 0 ? undefined : format.decode(data);
  if (command === undefined || command.kind === 'compact') return [];
  if (command.kind === 'expire') return command.items.map(({ key }) => key);
  const onlyPuts = command.kind === 'batch' && command.operations.every((operation) => operation.type === 'put');
  return onlyPuts ? writtenKeys(command) : undefined;
}

/** The keys that the entries after `commit` write. Undefined if those entries may not stay in doubt. */
function keysAfter(log: RaftLog, commit: number, format: Format): string[] | undefined {
  const last = log.lastIndex();
  if (last - commit > MAX_MARK_LAG) return undefined;
  const keys: string[] = [];
  for (let index = Math.max(commit + 1, log.firstIndex()); index <= last; index++) {
    const own = keysIn(log.entries(index, index + 1, 0)[0]!, format);
    if (!own?.every(mayBeInDoubt)) return undefined;
    keys.push(...own);
  }
  return keys;
}

export interface Restart {
  point: ResumePoint;
  /** On a follower: whether its leader applied the pair rules. */
  pairs: boolean;
  keysInDoubt: string[];
}

/** Undefined if the last instance did not end in its sleep, as far as that matters. `applied` is the stored state's. */
export function loadRestart(log: RaftLog, applied: number, { id, resume, format }: Host): Restart | undefined {
  const saved = resume.take();
  if (saved === false) return undefined;
  const [index, { mark }] = [log.lastIndex(), log];
  const isExact = saved?.index === index;
  const marked = mark?.resumes && { term: log.term(index)!, leader: id, index, replicated: mark.commit };
  const point = (!isExact && marked) || saved;
  const keysInDoubt = point && keysAfter(log, isExact ? index : Math.max(applied, log.storedCommit), format);
  return point && keysInDoubt && { point, pairs: point === saved && saved.pairs, keysInDoubt };
}

/** Before a sleep: stores what the next instance needs and the last entry's row does not say. */
export function saveRestart(core: Core, host: Host, { resumes, pairs }: { resumes: boolean; pairs: boolean }): void {
  const { log, node } = core;
  const { unflushedEntries, scalars } = core.state();
  const known = Math.max(log.storedCommit, node.applied - unflushedEntries);
  const isRecent = core.now() - scalars.time < MAX_DOUBT_MS;
  const isEnough = known === node.applied || (isRecent && keysAfter(log, known, host.format) !== undefined);
  if (isEnough && node.isLeader && log.mark?.resumes) return;
  const point = resumes ? node.takeResumePoint() : undefined;
  if (point !== undefined) host.resume.save({ ...point, pairs });
  // A leader's point says that its whole log is committed.
  if (!isEnough && point?.index === undefined) log.writeCommit(node.applied);
}
