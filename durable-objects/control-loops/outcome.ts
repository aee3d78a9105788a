/** What became of an item of work: finished, or to be tried again after a while. */
export type Outcome = 'done' | 'later' | Again | Unblocks;

/** All is well, but to be looked at again after so many milliseconds: nothing tells when it no longer is. */
export interface Again {
  again: number;
}

/** Finished. These items of the same loop may have been waiting for that. */
export interface Unblocks {
  unblocks: string[];
}

/** `done` for an infinite time. */
export const againIn = (milliseconds: number): Outcome => (milliseconds < Infinity ? { again: milliseconds } : 'done');
