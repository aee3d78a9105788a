/** Something that keeps a number of cores busy. Without one, it needs the machine to itself. */
interface Job {
  cores?: number;
}

/**
 * Runs jobs side by side while their cores fit into `capacity`. A job may overtake earlier ones that do not fit yet,
 * but none overtakes a job that runs alone.
 */
export async function schedule<T extends Job>(
  jobs: readonly T[],
  capacity: number,
  run: (job: T) => Promise<void>,
): Promise<void> {
  const waiting = [...jobs];
  const running = new Map<T, Promise<unknown>>();
  while (waiting.length + running.size > 0) {
    const index = nextIndex(waiting, [...running.keys()], capacity);
    const [job] = index < 0 ? [] : waiting.splice(index, 1);
    if (job === undefined) {
      await Promise.race(running.values());
    } else {
      const ended = run(job).then(() => running.delete(job));
      running.set(job, ended);
    }
  }
}

/** Allows for rounding in a sum of fractions. */
const SLACK = 1e-6;

function nextIndex(waiting: readonly Job[], running: readonly Job[], capacity: number): number {
  if (running.length === 0) return 0;
  const free = running.reduce((rest, { cores = Infinity }) => rest - cores, capacity + SLACK);
  const index = waiting.findIndex(({ cores }) => cores === undefined || cores <= free);
  return waiting[index]?.cores === undefined ? -1 : index;
}
