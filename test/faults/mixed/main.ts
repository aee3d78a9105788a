// Clients use a created cluster and `default` of a real server, while the operator moves, repairs, saves, clones, rotates
// and restores them. With --kill, a process gets SIGKILL during most operations.
// usage: main.ts [--seconds N] [--seed N] [--processes 1|3] [--shards 1|2] [--kill]
//
// It checks that:
// - every kind of operation ends within 90 s, after which a list and a write succeed and watchers catch up;
// - no acknowledged write is lost or applied twice, and no refused write is stored;
// - each list, snapshot and clone is the state at one revision, with all writes acknowledged before it began;
// - a restore brings back exactly its snapshot, and no write that began before it appears after it;
// - watches skip and repeat nothing, and get 410 only at a restore or a data key rotation;
// - without --kill, requests fail only during those two, and while a process restarts after a lost disk.
//
// Those two compact the history, so the checker rebuilds it from responses and watch events. A key that may have been
// deleted while no watch was open is not compared until the next restore. A failed run keeps its data folder.
import { randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { startLocalCluster } from '../../support/local-cluster.ts';
import { Random } from '../random.ts';
import { Tally } from '../tally.ts';
import { CHECKS, checkRecord, type Faults } from './check.ts';
import { Clients } from './clients.ts';
import { Operator } from './operator.ts';
import { Server } from './server.ts';
import { roundOf, type Step } from './steps.ts';

/** About as long as a command takes to start and finish. */
const MAX_KILL_DELAY_MS = 1_500;

const { values } = parseArgs({
  options: {
    seconds: { type: 'string', default: '180' },
    seed: { type: 'string', default: String(randomInt(2 ** 32)) },
    processes: { type: 'string', default: '1' },
    shards: { type: 'string', default: '1' },
    kill: { type: 'boolean', default: false },
  },
});
if (!/^\d+$/.test(values.seconds) || !/^\d+$/.test(values.seed) || !['1', '3'].includes(values.processes))
  throw new Error('--seconds and --seed take a whole number, and --processes takes 1 or 3.');

console.log(`seed ${values.seed} (--seed repeats the operations, but not their timing)`);
const random = new Random(Number(values.seed));
const tally = new Tally();
const flags = ['--processes', values.processes, '--shards', values.shards];
const server = new Server(await startLocalCluster(flags), flags);
const operator = new Operator(server, random.fork(), { kills: values.kill, shards: Number(values.shards) });
const clusters: Clients[] = [];

try {
  await scenario();
} catch (error) {
  tally.verify('every operation ends in time, and the clusters serve after it', [String((error as Error).stack)]);
  console.log(server.cluster.output().slice(-4_000));
} finally {
  await server.cluster.stop();
}
if (tally.failures === 0) server.cluster.remove();
else console.log(`seed ${values.seed}; the data is kept in ${server.cluster.folder}`);
tally.end();

async function scenario(): Promise<void> {
  await server.command('cluster', 'create', 'shop', '--rate-limit=100000');
  const [created, builtIn] = [await connect('shop'), await connect('default')];
  await created.start({ writers: 4, patchers: 3, watchers: 6 }, random.fork());
  await builtIn.start({ writers: 1, patchers: 1, watchers: 2 }, random.fork());
  await settle();
  await Promise.all(clusters.map((cluster) => operator.save(cluster)));

  const counts = await operate(() => roundOf(operator, created, builtIn, random));
  await Promise.all(clusters.map((cluster) => cluster.stop()));
  // New isolates must find each group, with all of its data.
  await server.restart();
  for (const cluster of clusters) await cluster.revision();
  await server.command('cluster', 'list');

  console.log(`     ${[...counts].map(([name, count]) => `${name}: ${count}`).join(', ')}`);
  for (const reason of operator.repeats) console.log(`     repeated: ${reason.replaceAll('\n', ' ').slice(0, 300)}`);
  if (values.kill) tally.verify('a process was killed', server.killed.length > 0 ? [] : ['none was']);
  for (const cluster of clusters) report(cluster);
}

async function connect(name: string): Promise<Clients> {
  clusters.push(new Clients(name, await server.client(name)));
  return clusters.at(-1)!;
}

async function settle(): Promise<void> {
  await Promise.all(clusters.map((cluster) => cluster.settle()));
}

/** Runs one whole round, and then steps until the time is over. Returns how often each step was done. */
async function operate(nextRound: () => Step[]): Promise<Map<string, number>> {
  const counts = new Map<string, number>();
  const end = performance.now() + Number(values.seconds) * 1_000;
  do {
    for (const step of nextRound()) {
      const start = performance.now();
      if (start >= end && counts.has(step.name)) continue;
      const run = await step.begin();
      const kills = values.kill && random.below(4) > 0;
      const delay = random.below(MAX_KILL_DELAY_MS);
      await Promise.all([run(), kills && sleep(delay).then(() => server.killAny(random))]);
      await settle();
      counts.set(step.name, (counts.get(step.name) ?? 0) + 1);
      const seconds = ((performance.now() - start) / 1_000).toFixed(1);
      console.log(`     ${step.name}${kills ? `, killing ${server.killed.at(-1)}` : ''}: ${seconds} s`);
    }
  } while (performance.now() < end);
  return counts;
}

function report(cluster: Clients): void {
  const { name, record, unexpected } = cluster;
  const writes = (type: string): number => record.operations.filter(({ outcome }) => outcome.type === type).length;
  const sights = record.watches.flatMap(({ watch }) => watch.seen);
  const seen = {
    'acknowledged writes': writes('done'),
    'merged patches': record.merges.length,
    lists: record.lists.length,
    'watch events': sights.filter((sight) => 'key' in sight).length,
    'watches ended by 410': sights.filter(({ type }) => type === 'compacted').length,
    copies: record.copies.length,
    restores: record.restores.length,
  };
  const totals = Object.entries(seen).map(([what, count]) => `${count} ${what}`);
  console.log(`     ${name}: ${totals.join(', ')}; ${writes('unknown')} writes of unknown outcome`);
  const none = Object.entries(seen).flatMap(([what, count]) => (count === 0 ? [`no ${what}`] : []));
  tally.verify(`${name}: there is something for each check`, none);
  for (const [check, faults] of Object.entries(checkRecord(record)))
    tally.verify(`${name}: ${CHECKS[check as keyof Faults]}`, faults);
  tally.verify(`${name}: no client got an unexpected response`, unexpected);
  if (!values.kill)
    tally.verify(
      `${name}: reads and writes kept succeeding`,
      operator.unexcused(cluster).map(({ message }) => message),
    );
}
