/**
 * A thread that kills its process once the CPU time passes the shared deadline. It also profiles the main thread on request,
 * so that it can print the profile of a step that never ends.
 */
import { writeSync } from 'node:fs';
import { Session } from 'node:inspector/promises';
import { setTimeout } from 'node:timers/promises';
import { parentPort, workerData } from 'node:worker_threads';
import { hotSpot } from './hot-spot.ts';

const { deadline, bundle } = workerData as { deadline: Int32Array; bundle: string };

/** Clears a deadline that has passed, which tells the main thread not to respond. */
function claimOverdue(): boolean {
  const { user, system } = process.cpuUsage();
  const limit = Atomics.load(deadline, 0);
  return limit > 0 && (user + system) / 1000 > limit && Atomics.compareExchange(deadline, 0, limit, 0) === limit;
}

let session: Session | undefined;

async function startProfile(): Promise<void> {
  session = new Session();
  session.connectToMainThread();
  await session.post('Profiler.enable');
  await session.post('Profiler.start');
}

/** Returns the hot spot, which is empty if no profile was started. */
async function stopProfile(): Promise<string> {
  if (session === undefined) return '';
  const { profile } = await session.post('Profiler.stop');
  session.disconnect();
  session = undefined;
  return hotSpot(profile, bundle);
}

parentPort!.on('message', async (command: 'start' | 'stop') =>
  parentPort!.postMessage(await (command === 'start' ? startProfile() : stopProfile())),
);

while (!claimOverdue()) await setTimeout(100);
// The main thread cannot respond from within a long built-in call.
writeSync(1, await Promise.race([stopProfile().catch(() => ''), setTimeout(5_000, '')]));
process.kill(process.pid, 'SIGKILL');
