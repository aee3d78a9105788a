/** How long an item waits after a run that did not finish it. */

import type { Controller } from '../../protocol/services/control-loops.ts';
import type { WorkItem } from '../../protocol/storage/keyspace.ts';
import { backoff } from '../../util/delay.ts';

type Queue = Controller | WorkItem['loop'];

const FIRST_DELAY_MS = 250;
/** Pods are often rejected for a service account that comes later in the same manifest. Upstream begins at 5 ms. */
const FIRST_DELAYS_MS: Partial<Record<Queue, number>> = { replicaset: FIRST_DELAY_MS / 4 };
/** client-go's default ceiling. It is also the interval at which a cluster that cannot settle wakes up. */
const RARE_MS = 1_000_000;
/** For this long a failing item wakes a hibernating cluster as often as upstream would retry it. */
const PATIENCE_MS = 900_000;

/** Upstream's rate limiters, or the period of a controller that has none. */
const CEILINGS_MS: Partial<Record<Queue, number>> = {
  apiservice: 30_000,
  'attach-detach': 122_000,
  'endpointslice-mirroring': 100_000,
  horizontalpodautoscaler: 15_000,
  'finished-pods': 20_000,
  job: 60_000,
  namespace: 60_000,
  'node-lifecycle': 5_000,
  'persistentvolume-binder': 15_000,
  'pod-readiness': 5_000,
  podgc: 20_000,
  scheduler: 10_000,
};

export interface Retry {
  /** When the item runs if the loops are awake. */
  due: number;
  /** When it wakes them. */
  wakeAt: number;
}

/** `tries` counts from 1. An item that `waits` is woken by writes, so its timer is only a backstop. */
export function retryOf(loop: Queue, tries: number, waits: boolean, now: number): Retry {
  const ceiling = CEILINGS_MS[loop] ?? RARE_MS;
  const doubled = Math.ceil(backoff(FIRST_DELAYS_MS[loop] ?? FIRST_DELAY_MS, tries - 1));
  const isPatient = !waits && ceiling < RARE_MS && tries * ceiling <= PATIENCE_MS;
  const delay = isPatient ? Math.min(doubled, ceiling) : doubled;
  // Rare retries share their times, so that many stuck items wake the cluster no more often than one.
  const wakeAt = delay < RARE_MS ? now + delay : (Math.floor(now / RARE_MS) + 1) * RARE_MS;
  return { due: Math.min(wakeAt, now + Math.min(doubled, ceiling)), wakeAt };
}
