import type { AdvisoryLocks } from './advisory-locks.ts';
import type { Congestion } from './congestion.ts';
import type { LoopConnection } from './connection.ts';
import type { EventFilter } from './event-filter.ts';
import type { Notes } from './notes.ts';
import type { RunReads } from './reads.ts';
import type { StepMeter } from './step-meter.ts';
import type { Store } from './store.ts';
import type { ViewCache } from './view-cache.ts';

/** The owner of a pod, or the pod itself. */
export interface PodOwner {
  namespace: string;
  name: string;
}

/** What the work queue gives to one run of an item. */
export interface Run {
  /** Set it if a write was rejected. The item is then retried with backoff, whatever its handler returns. */
  failed: boolean;
  meter: StepMeter;
  notes: Notes;
  reads: RunReads;
  store: Store;
  views: ViewCache;
  eventFilter: EventFilter;
  locks: AdvisoryLocks;
  congestion: Congestion;
  /** 0 if the workload can pay for placing a pod, or else when to ask again. */
  placementHeldUntil(payer: PodOwner): number;
  /** Writes an event, usually after this has returned. `write` must not reject. */
  record(name: string, write: () => Promise<void>): Promise<void>;
}

/** A handler's access to its cluster: metered, and fenced by the epoch. */
export interface RunConnection
  extends Pick<
    LoopConnection,
    'config' | 'keyspace' | 'api' | 'customResources' | 'aggregated' | 'now' | 'outbound' | 'metrics' | 'reportFailing'
  > {
  readonly run: Run;
  /** For the scheduler: charges a pod's workload instead of the item. */
  onBehalfOf(payer: PodOwner): RunConnection;
}
