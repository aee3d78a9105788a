import { PROPOSAL_ID_LENGTH } from '../../../src/protocol/storage/commands.ts';
import { latin1, Reader, Writer } from '../../../src/protocol/wire/bytes.ts';
import type { Answered } from '../../keyspace/outcomes.ts';

function bytesOf(text: string): Uint8Array {
  const bytes = new Uint8Array(text.length);
  for (let at = 0; at < text.length; at++) bytes[at] = text.charCodeAt(at);
  return bytes;
}

/** The column `proposal` of a version: the proposal's id, then the number of versions that it made as a varint. */
export function proposalBytes(id: string, made: number): Uint8Array {
  return new Writer(16).raw(bytesOf(id)).varint(made).finish();
}

/** `made` is 0 in rows written before outcomes were stored. */
export function readProposal(bytes: Uint8Array): { id: string; made: number } {
  if (bytes.length < PROPOSAL_ID_LENGTH) return { id: '', made: 0 };
  const reader = new Reader(bytes);
  return { id: latin1(reader.raw(PROPOSAL_ID_LENGTH)), made: reader.done ? 0 : reader.varint() };
}

/** Encodes the outcomes of proposals as one row of the `answers` table. */
export function outcomesBytes(outcomes: readonly Answered[]): Uint8Array {
  const writer = new Writer(outcomes.length * 24);
  for (const { id, answer } of outcomes) {
    writer.raw(bytesOf(id)).u8(answer.type === 'done' ? 0 : 1);
    if (answer.type === 'done') writer.f64(answer.first).varint(answer.made);
    else writer.f64(answer.revision).varint(answer.failed);
  }
  return writer.finish();
}

export function* readOutcomes(bytes: Uint8Array): Iterable<Answered> {
  const reader = new Reader(bytes);
  while (!reader.done) {
    const id = latin1(reader.raw(PROPOSAL_ID_LENGTH));
    const done = reader.u8() === 0;
    const revision = reader.f64();
    const count = reader.varint();
    if (done) yield { id, answer: { type: 'done', first: revision, made: count } };
    else yield { id, answer: { type: 'failed', failed: count, revision } };
  }
}
