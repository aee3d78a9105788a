/** Whether copied objects fit a cluster. Their batches bypass the replicas' quota, which would count the log too. */
import { encodeProposal, PROPOSAL_ID_LENGTH } from '../../../protocol/commands.ts';
import type { Operation } from '../../../protocol/keyspace.ts';

export interface CopySize {
  bytes: number;
  /** Of one object. */
  largest?: number;
}

export const storedBytes = (operations: Operation[]): number =>
  encodeProposal(new Uint8Array(PROPOSAL_ID_LENGTH), { conditions: [], operations }, undefined).length;

export function addObject(size: CopySize, bytes: number): void {
  size.bytes += bytes;
  size.largest = Math.max(size.largest ?? 0, bytes);
}

/** The quota is checked before a write, so a full cluster exceeds it by up to one object. */
export const fitsQuota = ({ bytes, largest = 0 }: CopySize, quota: number): boolean => bytes - largest <= quota;
