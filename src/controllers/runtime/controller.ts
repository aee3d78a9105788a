import { controllerUser } from '../../apiserver/authn/loopback.ts';
import type { LeaderLease } from '../../apiserver/resources/workload-triggers/leases.ts';
import type { WorkloadQueue } from '../../protocol/services/control-loops.ts';
import { isLostRace } from './api-error.ts';
import type { Handler } from './client.ts';
import type { Caller } from './connection.ts';

/** A row of the table in `dispatch.ts`: a handler, and how it runs. */
export interface Controller extends Caller {
  /** It stands down while a real process holds this lease. */
  lease?: LeaderLease;
  /** It runs on unconfirmed reads, up to a destructive decision; see `RunReads.optimistically`. */
  isOptimistic?: true;
  run: Handler;
}

export type Controllers = Readonly<Partial<Record<WorkloadQueue, Controller>>>;

export const optimistic = (controller: Controller): Controller => ({
  ...controller,
  isOptimistic: true,
});

/** A controller of kube-controller-manager, which writes as this service account of kube-system. */
export const managed = (account: string, run: Handler): Controller => ({
  user: controllerUser(account),
  lease: 'kube-controller-manager',
  run,
});

/** Repeats a handler at once after a lost race, for objects that have many writers. After that the item backs off. */
export const retryingConflicts =
  (handler: Handler, attempts = 4): Handler =>
  async (cluster, item) => {
    for (let attempt = 1; ; attempt++) {
      let hasLost = false;
      const lose = (): void => {
        hasLost = true;
      };
      cluster.onLostRace = attempt < attempts ? lose : undefined;
      try {
        const outcome = (await handler(cluster, item)) ?? 'done';
        if (!hasLost) return outcome;
      } catch (error) {
        if (!isLostRace(error) || attempt === attempts) throw error;
      }
    }
  };
