import { setTimeout as sleep } from 'node:timers/promises';
import type { Rig } from '../rig.ts';

/** Live heap plus buffers that an isolate may reach. */
export const MEMORY_BOUND = 96e6;

/** Samples live memory during `work` and once after it. `peak` is the largest sample of any isolate. */
export async function peakLiveMemory<T>(
  rig: Pick<Rig, 'liveMemory'>,
  work: () => Promise<T>,
  intervalMs = 500,
): Promise<{ result: T; peak: number; peaks: Record<string, number> }> {
  const peaks: Record<string, number> = {};
  const running = work();
  const ended = Promise.allSettled([running]).then(() => true);
  for (let done = false; !done;) {
    done = await Promise.race([ended, sleep(intervalMs, false)]);
    for (const [name, bytes] of Object.entries(await rig.liveMemory())) peaks[name] = Math.max(bytes, peaks[name] ?? 0);
  }
  return { result: await running, peak: Math.max(...Object.values(peaks)), peaks };
}
