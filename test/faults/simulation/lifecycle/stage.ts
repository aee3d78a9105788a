import type { Objects } from './history.ts';
import type { Ledger } from './ledger.ts';
import type { Process, Task } from './process.ts';
import type { Installation } from './worker.ts';

interface Snapshot {
  lines: Buffer[];
  objects: Objects;
}

/** What the operator's operations share. */
export interface Stage extends Installation {
  ledger: Ledger;
  /** The isolates that serve clients. */
  isolates: Process[];
  snapshots: Snapshot[];
  clones: number;
  /** Whether a disaster is under way. There is one at a time. */
  struck: boolean;
  /** Whether the cluster is being filled. */
  filling: boolean;
}

/** Prepares an operation; undefined if it is not possible now. */
export type Operation = (stage: Stage) => Task | undefined;
