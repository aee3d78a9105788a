/**
 * Removes old plaintext from the replicas' files. SQLite leaves deleted rows in free pages and in its WAL, and a Durable
 * Object can neither VACUUM nor set secure_delete. Only `deleteAll` drops the files, so each replica is replaced.
 */
import { ShardMembers } from '../../keyspace/admin/members.ts';
import { sweepReplicas } from '../../keyspace/admin/sweep.ts';
import { shardRoute } from '../../keyspace/routing/tenant-routes.ts';
import { RUNTIME } from '../../keyspace/shared/dependencies.ts';
import type { Members } from '../../protocol/groups/members.ts';
import type { ClusterRun, StepResult } from '../operations.ts';
import { replaceReplicas } from '../placement/step.ts';

const LEADER_WAIT_MS = 10_000;

export interface Eraser {
  members(): Promise<Pick<Members, 'applied' | 'highestId'>>;
  /** Deletes the rows that a new replica would copy. Returns the replicas that still have some. */
  sweep(logIndex: number): Promise<number[]>;
  replace(upToId: number): Promise<StepResult>;
}

export function eraserOf(managed: ClusterRun): Eraser {
  const route = shardRoute(managed.deployment.env, managed.tenant.ref);
  const members = (): Promise<Members> => new ShardMembers(route, RUNTIME).show(RUNTIME.now() + LEADER_WAIT_MS);
  return {
    members,
    async sweep(logIndex) {
      const { voters, votersOutgoing, learners } = await members();
      return sweepReplicas(route, [...new Set([...voters, ...votersOutgoing, ...learners])], logIndex);
    },
    replace: (upToId) => replaceReplicas(managed, upToId),
  };
}
