/** Reads one cluster's part of a backup: a head, records and bootstrap tokens, then a snapshot. */
import { Buffer } from 'node:buffer';
import * as v from 'valibot';
import { headSchema, isRecordLine, type SectionHead } from '../../management/backup/protocol.ts';
import {
  type Chunks,
  fieldsOf,
  initialReadState,
  joinLines,
  linesOf,
  type ReadState,
  readLine,
  SnapshotError,
} from '../../management/snapshots/format.ts';

const OBJECT_START = Buffer.from('{"resource":');

export interface SectionState extends ReadState {
  head?: SectionHead;
}

export interface SectionLine {
  line: Buffer;
  kind: 'framing' | 'record' | 'token' | 'object';
}

export const initialSectionState: () => SectionState = initialReadState;

/** Throws SnapshotError unless the section is whole. A plain snapshot is a section without a head. */
export async function* sectionLines(chunks: Chunks, state: SectionState): AsyncGenerator<SectionLine, void> {
  for await (const line of linesOf(chunks)) yield { line, kind: classify(line, state) };
  if (!state.complete) throw new SnapshotError(`it is truncated after ${state.objects} objects`);
}

export async function* snapshotIn(section: Chunks): AsyncGenerator<Buffer, void> {
  const state = initialSectionState();
  for await (const { line } of sectionLines(section, state)) if (state.header !== undefined) yield joinLines([line]);
}

function classify(line: Buffer, state: SectionState): SectionLine['kind'] {
  if (state.header === undefined) {
    if (state.head !== undefined && isRecordLine(line)) return 'record';
    if (state.head !== undefined && OBJECT_START.equals(line.subarray(0, OBJECT_START.length))) return 'token';
    const fields = fieldsOf(line);
    if (typeof fields.error === 'string') throw new SnapshotError(fields.error);
    if (state.head === undefined && v.is(headSchema, fields)) {
      state.head = v.parse(headSchema, fields);
      return 'framing';
    }
  }
  return readLine(state, line) ? 'object' : 'framing';
}
