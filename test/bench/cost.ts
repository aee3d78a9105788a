// What Cloudflare would bill for a cluster's background traffic, counted on the edge rig.
import { Command, InvalidArgumentError, Option } from 'commander';
import { OBJECT_GIGABYTES, PRICES, SECONDS_PER_MONTH } from '../../src/metrics/cost.ts';
import { buildBundle } from '../edge/bundle.ts';
import { IDLE_CLUSTER, measureCost, type PerMinute, type Workload } from '../edge/steady-load.ts';

const WORKLOADS: Record<string, Workload> = {
  idle: IDLE_CLUSTER,
  small: { controllers: 4, nodes: 10, pods: 20, watches: 150 },
  busy: { controllers: 8, nodes: 50, pods: 150, watches: 300 },
};

const PLAN_DOLLARS = 5;
const MINUTES_PER_MONTH = SECONDS_PER_MONTH / 60;

function dollarsPerMonth(counts: PerMinute, replicas: number): { first: number; further: number } {
  const used = { ...counts, gigabyteSeconds: replicas * OBJECT_GIGABYTES * 60 };
  const total = { first: PLAN_DOLLARS, further: 0 };
  for (const [item, price] of Object.entries(PRICES)) {
    const millions = (used[item as keyof typeof PRICES] * MINUTES_PER_MONTH) / 1e6;
    const excess = Math.max(0, millions - price.included);
    total.first += ('roundedUp' in price ? Math.ceil(excess) : excess) * price.dollars;
    total.further += millions * price.dollars;
  }
  return total;
}

function rowOf(counts: PerMinute, replicas: number): Record<string, number> {
  const { first, further } = dollarsPerMonth(counts, replicas);
  return {
    'writes/min': Math.round(counts.writes),
    'rows/min': Math.round(counts.rowsWritten),
    'rows/write/replica': Number((counts.rowsWritten / counts.writes / replicas).toFixed(2)),
    'object requests/min': Math.round(counts.billedRequests),
    '$ first': Number(first.toFixed(2)),
    '$ further': Number(further.toFixed(2)),
  };
}

function wholeSeconds(text: string): number {
  if (!/^[1-9]\d*$/.test(text)) throw new InvalidArgumentError('Expected a positive whole number of seconds.');
  return Number(text);
}

const { only, history, seconds } = new Command('npm run bench:cost --')
  .addOption(new Option('--only <cluster>', 'measure one cluster').choices(Object.keys(WORKLOADS)))
  .option('--history <seconds>', 'watch history and event lifetime; the warm-up takes as long', wholeSeconds, 20)
  .option('--seconds <seconds>', 'least length of each measurement', wholeSeconds, 50)
  .parse()
  .opts<{ only?: string; history: number; seconds: number }>();

await buildBundle();
const table: Record<string, Record<string, number>> = {};
for (const [name, workload] of Object.entries(WORKLOADS)) {
  if (only !== undefined && only !== name) continue;
  const { controllers, nodes, pods, watches } = workload;
  console.log(
    `${name}: ${controllers} leader-election leases every 2 s, ${nodes} node leases every 10 s,`,
    `${pods} pod updates and ${pods} events a minute, ${watches} watches, ${history} s of history`,
  );
  const rows = ([1, 3] as const).map(async (replicas) => {
    const counts = await measureCost(workload, { replicas, historySeconds: history, seconds });
    return { [`${name}, ${replicas === 1 ? '1 replica' : '3 replicas'}`]: rowOf(counts, replicas) };
  });
  Object.assign(table, ...(await Promise.all(rows)));
}
console.table(table);
console.log(`"idle, 3 replicas" is the reference: at most 3 rows per write and replica, and 200 object requests a minute.
Dollars are per month: for an account's first cluster with the plan and its allowances, and for each further one.
Duration is calculated for replicas that never hibernate. Worker CPU time, stored bytes and logs are not included.`);
