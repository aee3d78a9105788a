/** Requests that let a Worker use the follower beside it. Older replicas reject them as malformed. */
import { Reader, Writer } from '../wire/bytes.ts';
import { PROPOSAL_HEAD_LENGTH, type ProposalHead, readProposalHead } from './commands.ts';
import type { Revision } from './keyspace.ts';

/** See the `unchanged` condition. */
export interface Precondition {
  key: string;
  revision: Revision;
}

/** With an empty proposal the leader only checks. */
interface Conditional {
  preconditions: readonly Precondition[];
  proposal: Uint8Array;
}

export function encodeConditional({ preconditions, proposal }: Conditional): Uint8Array {
  const writer = new Writer(proposal.length + 96 * preconditions.length + 8).varint(preconditions.length);
  for (const { key, revision } of preconditions) writer.string(key).f64(revision);
  return writer.raw(proposal).finish();
}

export function decodeConditional(body: Uint8Array): Conditional {
  const reader = new Reader(body);
  const preconditions = reader.list(() => ({ key: reader.string(), revision: reader.f64() }));
  return { preconditions, proposal: reader.rest() };
}

/** The body of `outcome`: the start of an encoded proposal. */
export const encodeProposalHead = (proposal: Uint8Array): Uint8Array => proposal.slice(0, PROPOSAL_HEAD_LENGTH);

/** Also takes a whole proposal. */
export const decodeProposalHead = (body: Uint8Array): ProposalHead => readProposalHead(new Reader(body));
