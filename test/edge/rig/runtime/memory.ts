/** Provided by V8's `--expose-statistics`. */
declare function getV8Statistics(): Record<string, number>;

/** The statistics omit the script's text and bytecode: a quiet isolate reports 4 to 5 MB more through the inspector. */
const OMITTED_BYTES = 5e6;
/** Reading the statistics walks the heap, which takes about 15 ms. So it happens after this much CPU time, or real time. */
const CHECK_CPU_MS = 400;
const CHECK_INTERVAL_MS = 5_000;

let [checkedAt, cpuSinceCheck] = [0, 0];

/** Includes garbage. */
function usedMemory(): number {
  const statistics = getV8Statistics();
  const spaces = Object.entries(statistics).filter(([name]) => name.endsWith('_space_live_bytes'));
  return (
    OMITTED_BYTES + spaces.reduce((sum, [, bytes]) => sum + bytes, statistics.amount_of_external_allocated_memory!)
  );
}

/** Bytes of heap and of memory outside it, such as buffers. Synchronous, so that no request makes garbage in between. */
export function liveMemory(): number {
  // Buffers that one collection finds dead are counted until the next.
  gc!();
  gc!();
  return usedMemory();
}

/** The isolate's size, if a collection does not bring it within the limit. */
export function exceededMemory(limit: number, now: number, cpuMs: number): number | undefined {
  cpuSinceCheck += cpuMs;
  if (now < checkedAt + CHECK_INTERVAL_MS && cpuSinceCheck < CHECK_CPU_MS) return undefined;
  const used = usedMemory();
  // Close to the limit, it looks four times as often.
  [checkedAt, cpuSinceCheck] = [now, used > 0.75 * limit ? 0.75 * CHECK_CPU_MS : 0];
  const bytes = used > limit ? liveMemory() : 0;
  return bytes > limit ? bytes : undefined;
}
