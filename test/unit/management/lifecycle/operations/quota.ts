import { StorageQuota } from '../../../../../durable-objects/replica/object/quota.ts';
import { encodeProposal, PROPOSAL_ID_LENGTH } from '../../../../../src/protocol/storage/commands.ts';
import { NoSpaceError, type Store } from '../../../../../src/protocol/storage/keyspace.ts';
import { encodeBody, stampRecord } from '../../../../../src/protocol/storage/records.ts';
import type { MemoryStorage } from '../../../../support/memory-deployment.ts';

export const QUOTA: number = 4 << 20;

/** Puts the replicas' quota before the shards that are opened from now on. `sizeOf` gets the bytes written so far. */
export function enforceQuota(storage: MemoryStorage, sizeOf: (uid: string, written: number) => number): void {
  const open = storage.keyspace.bind(storage);
  const written = new Map<string, number>();
  storage.keyspace = (...args): Store => {
    const [[uid], inner] = [args, open(...args)];
    const propose: Store['propose'] = async (batch, policyRevision) => {
      const proposal = encodeProposal(new Uint8Array(PROPOSAL_ID_LENGTH), batch, undefined);
      const size = sizeOf(uid, written.get(uid) ?? 0);
      const keys = batch.operations.flatMap((operation) => (operation.type === 'put' ? [operation.key] : []));
      const found = size < QUOTA ? undefined : await storage.shards.get(uid)?.get(keys, { type: 'any' });
      const get = (key: string) => {
        const stored = found?.records[keys.indexOf(key)];
        return stored && { record: stampRecord(encodeBody(key, stored.meta, stored.value), 0, 0) };
      };
      try {
        new StorageQuota(() => size).check({ get } as never, proposal, QUOTA);
      } catch {
        throw new NoSpaceError('the storage quota is reached');
      }
      written.set(uid, (written.get(uid) ?? 0) + proposal.length);
      return inner.propose(batch, policyRevision);
    };
    return { ...inner, propose };
  };
}
