/** A Worker has no monotonic clock, so a local server restarts its processes when the system clock steps back. */

const CHECK_MS = 2_000;
/** Timers can wait for a smaller step to pass. */
const STEP_MS = 10_000;

/** Reports when the system clock steps back. Returns a function that ends the watch. */
export function watchClock(onStepBack: (ms: number) => void): () => void {
  let offset = Date.now() - performance.now();
  const timer = setInterval(() => {
    const before = offset;
    offset = Date.now() - performance.now();
    if (before - offset >= STEP_MS) onStepBack(before - offset);
  }, CHECK_MS);
  return () => clearInterval(timer);
}
