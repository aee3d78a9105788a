/** Leaves the cluster alone until it hibernates, then writes to it. */
import { setTimeout as sleep } from 'node:timers/promises';
import { unexpectedEvent, Watch } from './connections.ts';
import { CONFIG_MAPS, type FullCheck, seconds, type TemporaryCluster } from './temporary-cluster.ts';
import { unlessWatchesAreCut } from './watches.ts';

/** Replicas leave memory 10 s after a watch's first check, which comes after 10 s. A late alarm may wake them once more. */
const IDLE_MS = [25_000, 30_000, 45_000];
const ASSUMED_IDLE = 'after 20 s';
const MAX_START_MS = 5_000;
/** Waking can take an election and new connections, which grow with the distances as a write does. */
const WRITES_PER_WAKE = 10;
const CLOCK_SLACK_MS = 1_000;

export const wake: FullCheck = unlessWatchesAreCut(async (cluster) => {
  await cluster.createConfigMap('kept');
  const started = performance.now();
  const object = await cluster.createConfigMap('wake');
  const limitMs = MAX_START_MS + WRITES_PER_WAKE * Math.min(performance.now() - started, 1000);
  const watch = await Watch.overHttp(cluster, CONFIG_MAPS, object);
  try {
    for (const idleMs of IDLE_MS) {
      // The Worker checks a watch's replicas every 20 s, which can load them just before the write.
      const watching = idleMs === IDLE_MS[0] ? watch : void watch.close();
      const { writeMs, slept } = await writeAfter(idleMs, limitMs, cluster, watching);
      const observed = `a write after ${seconds(idleMs)} took ${Math.round(writeMs)} ms; ${watching ? 'the watch and ' : ''}the data survived`;
      if (slept === undefined) return { skipped: `this server does not report whether it slept, but ${observed}` };
      if (slept) cluster.observe('hibernation', ASSUMED_IDLE, `within ${seconds(idleMs)}`);
      if (slept) return `the replicas had left memory; ${observed}`;
      if (cluster.options.isLocal) return { skipped: `the local replicas stayed in memory, but ${observed}` };
    }
    cluster.observe('hibernation', ASSUMED_IDLE, `not within ${seconds(IDLE_MS.at(-1)!)}`);
    throw new Error(
      `a replica was still in memory after ${seconds(IDLE_MS.at(-1)!)} without a request: idle clusters are billed for duration`,
    );
  } finally {
    watch.close();
  }
});

async function writeAfter(
  idleMs: number,
  limitMs: number,
  cluster: TemporaryCluster,
  watch: Watch | undefined,
): Promise<{ writeMs: number; slept: boolean | undefined }> {
  const early = await (watch?.next(idleMs) ?? sleep(idleMs, undefined, { signal: cluster.options.signal }));
  if (early !== undefined) throw unexpectedEvent(early);
  const started = performance.now();
  const resourceVersion = await cluster.changeConfigMap('wake', String(idleMs)).catch(({ message }: Error) => {
    throw new Error(`the first write after ${seconds(idleMs)} without a request failed (${message})`);
  });
  const writeMs = performance.now() - started;
  cluster.observe(`a write after ${seconds(idleMs)} idle`, `at most ${seconds(limitMs)}`, seconds(writeMs));
  if (writeMs > limitMs)
    throw new Error(`the write that woke the cluster took ${seconds(writeMs)}, more than ${seconds(limitMs)}`);
  await watch?.expectChange(resourceVersion);
  const { data } = await cluster.client.json<{ data?: { value: string } }>('GET', `${CONFIG_MAPS}/kept`);
  if (data?.value !== 'kept') throw new Error('an object changed while the cluster slept');
  const uptimes = (await cluster.group()).replicas?.flatMap(({ uptimeMs }) => uptimeMs ?? []) ?? [];
  const sinceWriteMs = performance.now() - started + CLOCK_SLACK_MS;
  return { writeMs, slept: uptimes.length === 0 ? undefined : uptimes.every((ms) => ms <= sinceWriteMs) };
}
