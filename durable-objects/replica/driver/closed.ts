/**
 * A group that was bootstrapped for a rebuild is closed until it has the cluster's settings. Running isolates still
 * cache the lost ones, and would serve it as an empty cluster.
 */

import type { Group } from '../../../src/protocol/groups/group.ts';
import { proposalOperations } from '../../../src/protocol/storage/commands.ts';
import { REGISTRY_PREFIX } from '../../../src/protocol/storage/keyspace.ts';
import type { StateMachine } from '../../keyspace/state.ts';
import { Rejection } from './rejection.ts';

interface Shard {
  group: Group | undefined;
  state: Pick<StateMachine, 'scalars'>;
}

/** The settings are the first policy record of a rebuild. */
const isClosed = ({ group, state }: Shard): boolean => group?.rebuilt === true && state.scalars.policy === 0;

export function requireOpen(shard: Shard): void {
  if (isClosed(shard)) throw new Rejection('unavailable');
}

/** The rebuild itself needs the server's own records. */
export function requireOpenFor(shard: Shard, keys: readonly string[]): void {
  if (isClosed(shard) && keys.some((key) => key.startsWith(REGISTRY_PREFIX))) throw new Rejection('unavailable');
}

export function requireOpenForProposal(shard: Shard, proposal: Uint8Array): void {
  if (!isClosed(shard)) return;
  const keys = proposalOperations(proposal).flatMap((operation) =>
    operation.type === 'put' || operation.type === 'delete' ? [operation.key] : [],
  );
  requireOpenFor(shard, keys);
}
