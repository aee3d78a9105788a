// What Cloudflare would bill for a cluster's background traffic, counted on the edge rig.
import { Command, InvalidArgumentError, Option } from 'commander';
import { type Bill, billOf, OBJECT_GIGABYTES, PRICES, SECONDS_PER_MONTH } from '../../src/apiserver/metrics/cost.ts';
import { buildBundle } from '../edge/rig/bundle.ts';
import type { Measured, PerMinute } from '../edge/rig/support/billing.ts';
import { IDLE_BUILT_IN, IDLE_CLUSTER, measureCost, type Workload } from '../edge/rig/support/steady-load.ts';
import { dayOfPreviews, measureIdleNodes, measurePreviews } from './cost-containers.ts';
import { simulatedRowsPerWrite } from './cost-simulated.ts';

const WORKLOADS: Record<string, Workload> = {
  'built-in': IDLE_BUILT_IN,
  idle: IDLE_CLUSTER,
  small: { controllers: 4, nodes: 10, pods: 20, watches: 150 },
  busy: { controllers: 8, nodes: 50, pods: 150, watches: 300 },
  hundred: { controllers: 8, nodes: 100, pods: 300, watches: 600 },
  leases: { controllers: 0, nodes: 1_000, pods: 0, watches: 75 },
  large: { controllers: 8, nodes: 1_000, pods: 3_000, watches: 6_000 },
};
/** The rig has one thread, and may not reach their rates. */
const ON_REQUEST = ['hundred', 'leases', 'large'];

const MINUTES_PER_MONTH = SECONDS_PER_MONTH / 60;

const rounded = (value: number): number => Number(value.toFixed(2));

function monthlyBill(counts: PerMinute): Bill {
  return billOf({
    rowsWritten: counts.rowsWritten * MINUTES_PER_MONTH,
    rowsRead: counts.rowsRead * MINUTES_PER_MONTH,
    gigabyteSeconds: counts.activeSeconds * OBJECT_GIGABYTES * MINUTES_PER_MONTH,
    billedRequests: counts.billedRequests * MINUTES_PER_MONTH,
    workerRequests: counts.workerRequests * MINUTES_PER_MONTH,
    workerCpuMs: counts.workerCpuMs * MINUTES_PER_MONTH,
    logGigabytes: (counts.logBytes * MINUTES_PER_MONTH) / 1e9,
    storedGigabytes: counts.storedBytes / 1e9,
  });
}

function countsRow(counts: PerMinute, replicas: number): Record<string, number> {
  return {
    'writes/min': Math.round(counts.writes),
    'rows/write/replica': rounded(counts.rowsWritten / counts.writes / replicas),
    'read/write/replica': rounded(counts.rowsRead / counts.writes / replicas),
    'object requests/min': Math.round(counts.billedRequests),
    'active s/min': Math.round(counts.activeSeconds),
    'replicas alone: rows': rounded(counts.ofReplicas.rowsWritten / counts.writes / replicas),
    'replicas alone: % active': Math.round((100 * counts.ofReplicas.activeSeconds) / 60 / replicas),
    'CPU ms/request': rounded(counts.workerCpuMs / counts.workerRequests),
  };
}

function dollarsRow(counts: PerMinute): Record<string, number> {
  const { items, dollars, firstDollars } = monthlyBill(counts);
  const byItem = Object.fromEntries(items.map((one) => [one.item, rounded(one.dollars)]));
  return { ...byItem, further: rounded(dollars), first: rounded(firstDollars) };
}

/** By the kind of object, which its name tells. The rig's sum also has the time of exec and other WebSockets. */
function objectRows({ objects, minutes }: Measured): Record<string, Record<string, number>> {
  const kindOf = (name: string): string => name.replace(/^c--[^/@]+/, 'cluster').replace(/\/\d+$|\/[\da-f-]{36}/, '');
  const kinds = Map.groupBy(Object.entries(objects), ([name]) => kindOf(name));
  const rows = [...kinds].map(([kind, members]) => {
    const perMinute = (count: keyof Measured['objects'][string]): number =>
      members.reduce((sum, [, used]) => sum + used[count], 0) / minutes;
    const row = {
      objects: members.length,
      '% active, each': rounded(perMinute('activeMs') / 600 / members.length),
      'requests/min': rounded(perMinute('objectRequests')),
      'messages/min': rounded(perMinute('objectMessages')),
      'rows/min': rounded(perMinute('rowsWritten')),
    };
    return [kind, row] as const;
  });
  return Object.fromEntries(rows.sort(([a], [b]) => a.localeCompare(b)));
}

function wholeSeconds(text: string): number {
  if (!/^[1-9]\d*$/.test(text)) throw new InvalidArgumentError('Expected a positive whole number of seconds.');
  return Number(text);
}

const { only, history, seconds, simulated, containers } = new Command('npm run bench:cost --')
  .addOption(new Option('--only <cluster>', 'measure one cluster').choices(Object.keys(WORKLOADS)))
  .option('--history <seconds>', 'watch history and event lifetime; the warm-up takes as long', wholeSeconds, 20)
  .option('--seconds <seconds>', 'least length of each measurement', wholeSeconds, 50)
  .option('--simulated', 'only count rows, with default history and event lifetime, on a simulated clock')
  .addOption(
    new Option('--containers', 'measure three container nodes; run it as the suite bench-cost-containers').conflicts([
      'only',
      'simulated',
    ]),
  )
  .parse()
  .opts<{ only?: string; history: number; seconds: number; simulated?: true; containers?: true }>();

const chosen = Object.entries(WORKLOADS).filter(([name]) =>
  only === undefined ? simulated || !ON_REQUEST.includes(name) : name === only,
);
if (simulated) {
  for (const [name, workload] of chosen) {
    const rows = await simulatedRowsPerWrite(workload);
    const writes = (30 * workload.controllers + 6 * workload.nodes + 2 * workload.pods) * MINUTES_PER_MONTH;
    const dollars = (3 * rows * writes * PRICES.rowsWritten.dollars) / PRICES.rowsWritten.per;
    console.log(
      `${name}: ${rounded(rows)} rows per write and replica, $${rounded(dollars)} a month with three replicas`,
    );
  }
  process.exit();
}

await buildBundle();
const measured: { label: string; counts: PerMinute; replicas: number }[] = [];
if (containers) {
  const idle = await measureIdleNodes(history, seconds);
  console.log(`Three idle container nodes, for ${rounded(idle.minutes)} minutes:`);
  console.table(objectRows(idle));
  const previews = await measurePreviews(history);
  console.log(`Previews without a pause, for ${rounded(previews.minutes)} minutes:`);
  console.table(objectRows(previews));
  measured.push(
    { label: 'idle container nodes', counts: idle, replicas: 3 },
    { label: 'previews without a pause', counts: previews, replicas: 3 },
    { label: 'a day of previews', counts: dayOfPreviews(idle, previews), replicas: 3 },
  );
}
for (const [name, workload] of containers ? [] : chosen) {
  const { controllers, nodes, pods, watches } = workload;
  console.log(
    `${name}: ${controllers} leader-election leases every 2 s, ${nodes} node leases every 10 s,`,
    `${pods} pod updates and ${pods} events a minute, ${watches} watches, ${history} s of history`,
  );
  const rows = ([1, 3] as const).map(async (replicas) => {
    const counts = await measureCost(workload, { replicas, historySeconds: history, seconds });
    return { label: `${name}, ${replicas === 1 ? '1 replica' : '3 replicas'}`, counts, replicas };
  });
  measured.push(...(await Promise.all(rows)));
}
console.table(Object.fromEntries(measured.map(({ label, counts, replicas }) => [label, countsRow(counts, replicas)])));
console.table(Object.fromEntries(measured.map(({ label, counts }) => [label, dollarsRow(counts)])));
console.log(`The second table is in dollars a month. "first" is an account's only cluster, with the plan's fee and allowances.
CPU time is this machine's, and includes the rig's own work.`);
