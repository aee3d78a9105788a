/** What the clients and the operator of one cluster did and saw. Times are those of `performance.now()`. */
import type { Listing, Operation, Watch } from '../../support/history/index.ts';
import { LABEL } from '../history.ts';
import { HALVES } from '../workload.ts';

/** Values by key. */
export type Contents = ReadonlyMap<string, string>;

/** A snapshot or a clone. */
export interface Copy {
  name: string;
  start: number;
  /** Where the copy names it. */
  revision: number | undefined;
  contents: Contents;
}

export interface Restore {
  start: number;
  end: number;
  /** Every revision after the restore is at least this, and every earlier one is lower. */
  floor: number;
  contents: Contents;
}

/** A data key rotation, which rewrites Secrets and compacts history at revisions in (`from`, `to`]. */
export interface Rotation {
  start: number;
  from: number;
  to: number;
}

/** An acknowledged patch of the shared object. Each patcher has a field of its own in it. */
export interface Merge {
  client: string;
  revision: number;
  fields: Readonly<Record<string, string>>;
}

export interface EndedWatch {
  watch: Watch;
  end: number;
}

export class RunRecord {
  /** Writes only. Values rise, and a key is deleted at most once. */
  readonly operations: Operation[] = [];
  readonly merges: Merge[] = [];
  readonly lists: Listing[] = [];
  /** Each lasted until it got 410 or the run ended. */
  readonly watches: EndedWatch[] = [];
  readonly copies: Copy[] = [];
  /** In order. */
  readonly restores: Restore[] = [];
  readonly rotations: Rotation[] = [];
  /** The last revision that every open watch was given time to reach. */
  delivered = 0;
}

/** A key never changes its labels, so a watch with a selector reports only real deletions. */
export function labelsOf(key: string): Record<string, string> {
  return { [LABEL]: HALVES[key.charCodeAt(key.length - 1) % HALVES.length]! };
}
