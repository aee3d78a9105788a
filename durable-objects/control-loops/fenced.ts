import type { LoopConnection } from '../../src/controllers/connection.ts';
import { EPOCH_HEADER, EpochEndedError, inEpoch } from '../../src/protocol/epoch.ts';
import type { Keyspace, Revision } from '../../src/protocol/keyspace.ts';

/** A connection whose API calls and writes fail once the cluster has left `epoch`. */
export function fenced(connection: LoopConnection, epoch: Revision): LoopConnection {
  const api: LoopConnection['api'] = (request) => {
    request.headers.set(EPOCH_HEADER, String(epoch));
    return connection.api(request);
  };
  const propose: Keyspace['propose'] = async (batch, policyRevision) => {
    const conditions = [inEpoch(epoch), ...batch.conditions];
    const result = await connection.keyspace.propose({ ...batch, conditions }, policyRevision);
    if ('failed' in result && result.failed === conditions[0]) throw new EpochEndedError();
    return result;
  };
  return Object.create(connection, { api: { value: api }, keyspace: { value: { ...connection.keyspace, propose } } });
}
