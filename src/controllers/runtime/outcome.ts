/**
 * What became of an item of work. After `failed` it is retried with backoff. So it is after `later`, which says that it
 * waits for other objects to change, and then any write that makes work retries it too.
 */
export type Outcome = 'done' | 'later' | 'failed' | Again | Unblocks;

/** All is well, but to be looked at again after so many milliseconds: nothing tells when it no longer is. */
interface Again {
  again: number;
}

/** Finished. These items of the same loop may have been waiting for that. */
interface Unblocks {
  unblocks: string[];
}

/** The outcomes of all the handlers of an item. */
export interface Result extends Again, Unblocks {
  failed: boolean;
  waits: boolean;
}

/** `done` for an infinite time. */
export const againIn = (milliseconds: number): Outcome => (milliseconds < Infinity ? { again: milliseconds } : 'done');

export function resultOf(outcomes: readonly Outcome[]): Result {
  const details = outcomes.filter((outcome) => typeof outcome === 'object');
  return {
    failed: outcomes.includes('failed'),
    waits: outcomes.includes('later'),
    again: Math.min(...details.map((outcome) => ('again' in outcome ? outcome.again : Infinity))),
    unblocks: details.flatMap((outcome) => ('unblocks' in outcome ? outcome.unblocks : [])),
  };
}
