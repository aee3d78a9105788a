/** Ends the background work that a test file leaves behind, as the end of its process would. */
import { performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';

const ROUND_MS = 5;
const MAX_ROUNDS = 200;
/** The share of a round in which the event loop may be busy. */
const IDLE = 0.2;

const started = new Set<NodeJS.Timeout>();

for (const name of ['setTimeout', 'setInterval'] as const) {
  const apply = (start: (...args: unknown[]) => NodeJS.Timeout, _this: unknown, args: unknown[]): NodeJS.Timeout => {
    const timer = start(...args);
    started.add(timer);
    return timer;
  };
  Reflect.set(
    globalThis,
    name,
    new Proxy<Parameters<typeof apply>[0]>(Reflect.get(globalThis, name as string), { apply }),
  );
}

function cancelTimers(): void {
  // Libraries keep their own state with unreferenced timers.
  for (const timer of started) if (timer.hasRef()) clearTimeout(timer);
  started.clear();
}

/** Cancels the timers, and lets work that waits for none finish. */
export async function endBackgroundWork(): Promise<void> {
  for (let round = 0; round < MAX_ROUNDS; round++) {
    cancelTimers();
    const before = performance.eventLoopUtilization();
    await sleep(ROUND_MS);
    if (performance.eventLoopUtilization(before).utilization < IDLE) break;
  }
  cancelTimers();
}
