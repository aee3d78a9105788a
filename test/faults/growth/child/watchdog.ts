/** A thread that kills its process once the CPU time passes the shared deadline, and prints where the main thread was. */
import { writeSync } from 'node:fs';
import { Session } from 'node:inspector/promises';
import { setTimeout } from 'node:timers/promises';
import { workerData } from 'node:worker_threads';
import { hotSpot } from './hot-spot.ts';

const { deadline, bundle } = workerData as { deadline: Int32Array; bundle: string };

/** Clears a deadline that has passed, which tells the main thread not to respond. */
function claimOverdue(): boolean {
  const { user, system } = process.cpuUsage();
  const limit = Atomics.load(deadline, 0);
  return limit > 0 && (user + system) / 1000 > limit && Atomics.compareExchange(deadline, 0, limit, 0) === limit;
}

async function printHotSpot(): Promise<void> {
  const session = new Session();
  session.connectToMainThread();
  await session.post('Profiler.enable');
  await session.post('Profiler.start');
  await setTimeout(300);
  writeSync(1, hotSpot((await session.post('Profiler.stop')).profile, bundle));
}

while (!claimOverdue()) await setTimeout(100);
// The main thread cannot respond from within a long built-in call.
await Promise.race([printHotSpot().catch(() => undefined), setTimeout(5_000)]);
process.kill(process.pid, 'SIGKILL');
