/** The child's side: runs steps against a target and measures them. */
import { once } from 'node:events';
import { GCProfiler, getHeapStatistics, setFlagsFromString } from 'node:v8';
import { Worker } from 'node:worker_threads';
import type { Command, Cost, Mode, Target } from '../protocol.ts';

type Run = ReturnType<Target['prepare']>;

/** Controllers that keep yielding get this many times the CPU time of a request. */
const SETTLE_FACTOR = 5;

const [, bundle = '', watchdogFile = ''] = process.argv;
const deadline = new Int32Array(new SharedArrayBuffer(4));
const watchdog = new Worker(watchdogFile, { workerData: { deadline, bundle }, execArgv: [] });

async function askProfiler(command: 'start' | 'stop'): Promise<string | undefined> {
  watchdog.postMessage(command);
  const [hotSpot] = await once(watchdog, 'message');
  return hotSpot;
}

function cpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

function usedBytes(): number {
  const { used_heap_size, external_memory } = getHeapStatistics();
  return used_heap_size + external_memory;
}

/** The peak is the most that any garbage collection left. When screening, the final heap counts as well. */
async function measure(run: Run, exact: boolean): Promise<Cost> {
  const profiler = new GCProfiler();
  const before = usedBytes();
  profiler.start();
  const start = cpuMs();
  const outcome = await run();
  const spent = cpuMs() - start;
  if (exact) gc!();
  const left = profiler
    .stop()
    .statistics.filter(({ gcType }) => !exact || gcType === 'MarkSweepCompact')
    .map(({ afterGC: { heapStatistics: heap } }) => heap.usedHeapSize + heap.externalMemory);
  // A collection during the step may free what earlier steps left.
  let [lowest, bytes] = [before, 0];
  for (const used of [...left, usedBytes()]) {
    if (!exact) lowest = Math.min(lowest, used);
    bytes = Math.max(bytes, used - lowest);
  }
  return { ...outcome, cpuMs: spent, bytes };
}

const modes: Record<Mode, (run: Run) => Promise<Cost>> = {
  screen: (run) => measure(run, false),
  async memory(run) {
    // Every collection is now a full one, so live memory is sampled after each few MiB of allocation.
    setFlagsFromString('--gc-global');
    gc!();
    gc!();
    return measure(run, true).finally(() => setFlagsFromString('--no-gc-global'));
  },
  async profile(run) {
    await askProfiler('start');
    const cost = await measure(run, false);
    return { ...cost, hotSpot: await askProfiler('stop') };
  },
};

/** CPU time of a fixed workload that resembles a request: it builds, writes and parses a tree. */
function calibrate(): number {
  const times = [0, 1, 2].map(() => {
    const start = cpuMs();
    const items = Array.from({ length: 30_000 }, (_, i) => ({ name: `item-${i}`, values: [i, `${i}`] }));
    const parsed = JSON.parse(JSON.stringify(items)) as typeof items;
    return new Set(parsed.map(({ name }) => name.toUpperCase())).size > 0 ? cpuMs() - start : 0;
  });
  return Math.min(...times);
}

/** Never resolves if the watchdog came first: it is about to kill the process, which would fail the next command. */
function clearDeadline(): Promise<never> | undefined {
  return Atomics.exchange(deadline, 0, 0) === 0 ? new Promise(() => undefined) : undefined;
}

/** The deadline holds for each stretch of work between two turns of the event loop. */
async function inSlices(run: Run, stopAfterMs: number): Promise<Omit<Cost, 'cpuMs' | 'bytes'>> {
  const start = cpuMs();
  let [last, stallMs] = [start, 0];
  const unfinished = Promise.withResolvers<Pick<Cost, 'status' | 'isUnfinished'>>();
  const turn = (): void => {
    const [now, due] = [cpuMs(), Atomics.load(deadline, 0)];
    [last, stallMs] = [now, Math.max(stallMs, now - last)];
    if (due > 0) Atomics.compareExchange(deadline, 0, due, now + stopAfterMs);
    if (now - start > SETTLE_FACTOR * stopAfterMs) unfinished.resolve({ status: 200, isUnfinished: true });
  };
  const timer = setInterval(turn, 0);
  const outcome = await Promise.race([run(), unfinished.promise]).finally(() => clearInterval(timer));
  turn();
  return { ...outcome, stallMs };
}

async function execute(target: Target, command: Command): Promise<unknown> {
  if (command.type === 'calibrate') return calibrate();
  if (command.type === 'facts') return target.facts?.();
  if (command.type === 'selectedLabels') return target.selectedLabels?.();
  if (command.type === 'reset') return target.reset().then(usedBytes);
  const run = target.prepare(command.step);
  return modes[command.mode](() => {
    Atomics.store(deadline, 0, cpuMs() + command.stopAfterMs);
    return (command.step.action === 'settle' ? inSlices(run, command.stopAfterMs) : run()).finally(clearDeadline);
  });
}

export function serve(target: Target): void {
  process.on('disconnect', () => process.exit());
  process.on('message', (command: Command) =>
    execute(target, command).then(
      (value) => process.send!({ value }),
      (error: Error) => process.send!({ error: error.stack }),
    ),
  );
  process.send!({});
}
