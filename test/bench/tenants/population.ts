/** The rows that share one large set of clusters: create, idle and wake. */
import { copyFileSync, existsSync, globSync, readdirSync, readlinkSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from '../../../src/cli/shared/client.ts';
import { say } from '../../../src/cli/shared/output.ts';
import { traitsOf } from '../../../src/protocol/cluster-traits.ts';
import { cpuMs, residentMiB } from '../processes.ts';
import { startReference } from '../reference.ts';
import { atMost, type Figure, percentile, timed } from './figures.ts';
import { CONFIG_MAPS, type Fleet } from './fleet.ts';

const HIBERNATION_TIMEOUT_MS = 90_000;
const REPORT_EVERY = 20;
const WAKE_SAMPLES = 200;
const OBJECT_DATABASE = /\/[0-9a-f]{64}\.sqlite$/;

export async function referenceStartMs(folder: string): Promise<number> {
  const reference = await startReference(folder, 'token');
  await reference.stop();
  return reference.startMs;
}

/** One after another. */
export async function createMany(fleet: Fleet, count: number): Promise<{ clients: Client[]; times: number[] }> {
  const [clients, times]: [Client[], number[]] = [[], []];
  for (let i = 1, cpu = cpuMs(fleet); i <= count; i++) {
    const { ms, result } = await timed(() => fleet.create(`c${i}`));
    clients.push(result);
    times.push(ms);
    if (i % REPORT_EVERY !== 0) continue;
    const [p50, used] = [percentile(times.slice(-REPORT_EVERY), 0.5), cpuMs(fleet) - cpu];
    cpu += used;
    say(
      `${i} clusters: p50 ${Math.round(p50)} ms, CPU ${Math.round(used / REPORT_EVERY)} ms each, ${Math.round(residentMiB(fleet))} MiB`,
    );
  }
  return { clients, times };
}

export function* creationFigures(times: number[], referenceMs: number | undefined): Generator<Figure> {
  const [name, value] = ['create until the first write, p50 (ms)', percentile(times, 0.5)];
  if (referenceMs !== undefined) yield { name: 'start-up of the reference (ms)', value: referenceMs };
  yield referenceMs === undefined ? { name, value } : atMost(name, value, referenceMs / 12);
  yield { name: 'the first, which also creates system (ms)', value: times[0]! };
  yield { name: 'the slowest (ms)', value: Math.max(...times) };
  const growth = percentile(times.slice(-9), 0.5) / percentile(times.slice(5, 14), 0.5);
  yield atMost(`cluster ${times.length} over cluster 10, medians of nine`, growth, 1.5);
}

function openFiles({ pids }: Fleet): string[] {
  const links = pids.flatMap((pid) => readdirSync(`/proc/${pid}/fd`).map((fd) => `/proc/${pid}/fd/${fd}`));
  return links.flatMap((link) => {
    try {
      return readlinkSync(link);
    } catch {
      // Closed since the listing.
      return [];
    }
  });
}

/** An object keeps its database open while it has a timer, and for 10 s after a request or alarm. */
const objectsInMemory = (fleet: Fleet): number => openFiles(fleet).filter((path) => OBJECT_DATABASE.test(path)).length;

export async function awaitHibernation(fleet: Fleet): Promise<Figure[]> {
  const [started, descriptors, resident] = [Date.now(), openFiles(fleet).length, residentMiB(fleet)];
  say(`Waiting for ${objectsInMemory(fleet)} objects to hibernate`);
  while (objectsInMemory(fleet) > 0 && Date.now() - started < HIBERNATION_TIMEOUT_MS) await sleep(1000);
  return [
    { name: 'file descriptors after the last create', value: descriptors },
    { name: 'resident after the last create (MiB)', value: resident },
    { name: 'waited for hibernation (s)', value: (Date.now() - started) / 1000 },
  ];
}

export async function idleCost(fleet: Fleet, clusters: number, seconds: number): Promise<Figure[]> {
  let awake = 0;
  for (let i = 0; i < seconds; i++, await sleep(1000)) awake = Math.max(awake, objectsInMemory(fleet));
  const bytes = globSync('**/*.sqlite*', { cwd: fleet.data }).reduce(
    (sum, file) => sum + (statSync(join(fleet.data, file), { throwIfNoEntry: false })?.size ?? 0),
    0,
  );
  const alarms = alarmsIn(fleet.data);
  const managed = alarms.filter((name) => traitsOf(name).inDirectory).length;
  return [
    atMost(`${clusters} idle clusters: objects with a timer or request`, awake, 0),
    atMost('alarms of these clusters', managed, 0),
    { name: 'alarms of default and system', value: alarms.length - managed },
    atMost('resident (MiB)', residentMiB(fleet), 700),
    atMost('disk of all objects, per replica (MB)', bytes / 1e6 / (3 * clusters), 2),
  ];
}

/** Names of the objects with an alarm. workerd locks its table of them, so this reads a copy. */
function alarmsIn(data: string): string[] {
  const files = globSync('**/metadata.sqlite', { cwd: data }).map((file) => join(data, file));
  if (files.length === 0) throw new Error("workerd's alarm database was not found");
  return files.flatMap((file, i) => {
    const copy = join(data, `alarms-${i}`);
    for (const suffix of ['', '-wal']) if (existsSync(file + suffix)) copyFileSync(file + suffix, copy + suffix);
    using database = new DatabaseSync(copy);
    return database
      .prepare('SELECT actor_name FROM _cf_ALARM')
      .all()
      .map((row) => String(row.actor_name));
  });
}

/** A linearizable list on a new connection, to the clusters that have been idle longest. */
export async function wakeLatency(clients: Client[]): Promise<Figure[]> {
  const times: number[] = [];
  for (const client of clients.slice(0, WAKE_SAMPLES))
    times.push((await timed(() => client.text('GET', CONFIG_MAPS))).ms);
  return [
    { name: 'first request to a hibernated cluster, p50 (ms)', value: percentile(times, 0.5) },
    atMost(`p99 of ${times.length} (ms)`, percentile(times, 0.99), 300),
  ];
}
