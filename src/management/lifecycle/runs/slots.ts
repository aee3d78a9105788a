/** Divides the concurrent runs of the Cluster controller among owners. */

/** Each lane has its own bounds, so retries cannot delay a change, and neither can delay a suspension or deletion. */
export type Lane = 'stop' | 'change' | 'timer';

export interface Slot {
  lane: Lane;
  /** Undefined for the operator. */
  owner: string | undefined;
}

const PER_OWNER = 4;
const FOR_OPERATOR = 8;
/** Beyond this many runs in a lane only an owner's first may start, so slow owners cannot fill the lane. */
const SHARED = 16;
const MAX_RUNS = 128;

/** Which of the `waiting` runs start now: first those whose owner has the fewest, then in the given order. */
export function admitRuns<T extends Slot>(waiting: readonly T[], running: readonly Slot[]): T[] {
  const admitted: T[] = [];
  for (const [lane, queue] of Map.groupBy(waiting, (each) => each.lane)) {
    const inLane = running.filter((run) => run.lane === lane);
    const held = Map.groupBy(inLane, ({ owner }) => owner);
    const byOwner = Map.groupBy(queue, ({ owner }) => owner);
    let total = inLane.length;
    for (let nth = 0; nth < FOR_OPERATOR; nth++) {
      for (const [owner, runs] of byOwner) {
        const next = runs[nth - (held.get(owner)?.length ?? 0)];
        const hasRoom = total < (nth === 0 ? MAX_RUNS : SHARED) && (owner === undefined || nth < PER_OWNER);
        if (next === undefined || !hasRoom) continue;
        admitted.push(next);
        total++;
      }
    }
  }
  return admitted;
}
