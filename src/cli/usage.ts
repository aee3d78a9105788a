/** `gunwale usage`: a month's usage by cluster and by owner. */
import type { Command } from 'commander';
import { type ClusterUsage, USAGE_PATH, type UsageFigures, type UsageList } from '../apiserver/tenants/usage.ts';
import type { Client } from './shared/client.ts';
import { managementCommand, ownerName, systemClient } from './shared/management.ts';
import { type OutputFormat, outputOption, printAs, printTable, say, withoutFraction } from './shared/output.ts';
import type { TargetFlags } from './shared/target.ts';

type UsageFlags = TargetFlags & { month?: string; owner?: string; output?: OutputFormat };
type Sum = UsageFigures & { clusters: number };

export interface UsageSummary {
  month: string;
  clusters: ClusterUsage[];
  owners: (Sum & { owner: string })[];
  total: Sum;
}

const HEADINGS = ['REQUESTS', 'WRITES', 'STORAGE', 'SNAPSHOTS', 'COST', 'TRANSFERRED'];

export function declareUsage(parent: Command): void {
  managementCommand(parent, 'usage', "show a month's requests, writes, storage and estimated cost")
    .option('--month <YYYY-MM>', 'a month in UTC (the current one)')
    .option('--owner <user>', "only this owner's clusters", ownerName)
    .addOption(outputOption())
    .action(async (flags: UsageFlags) => {
      const summary = summarize(await readUsage(systemClient(flags), flags));
      if (flags.output) printAs(flags.output, summary);
      else if (summary.clusters.length === 0) say(`There is no usage for ${summary.month}.`);
      else printSummary(summary);
    });
}

async function readUsage(system: Client, { month, owner }: UsageFlags): Promise<UsageList> {
  const query = new URLSearchParams({ ...(month !== undefined && { month }), ...(owner && { owner }) });
  const items: ClusterUsage[] = [];
  for (;;) {
    const page = await system.json<UsageList>('GET', `${USAGE_PATH}?${query}`);
    items.push(...page.items);
    if (page.continue === undefined) return { month: page.month, items };
    query.set('month', page.month);
    query.set('continue', page.continue);
  }
}

function sumOf(clusters: ClusterUsage[]): Sum {
  // An older server counts no transfers.
  const sum = (field: keyof UsageFigures): number => clusters.reduce((total, one) => total + (one[field] ?? 0), 0);
  return {
    clusters: new Set(clusters.map(({ uid }) => uid)).size,
    requests: sum('requests'),
    writes: sum('writes'),
    storageGigabyteMonths: sum('storageGigabyteMonths'),
    snapshotGigabyteMonths: sum('snapshotGigabyteMonths'),
    transferredBytes: sum('transferredBytes'),
    transferredRecords: sum('transferredRecords'),
    dollars: sum('dollars'),
  };
}

function summarize({ month, items }: UsageList): UsageSummary {
  const clusters = items.toSorted(
    (a, b) => a.owner.localeCompare(b.owner) || a.name.localeCompare(b.name) || a.createdAt.localeCompare(b.createdAt),
  );
  const owners = [...Map.groupBy(clusters, ({ owner }) => owner)].map(([owner, own]) => ({ owner, ...sumOf(own) }));
  return { month, clusters, owners, total: sumOf(clusters) };
}

const cells = (figures: UsageFigures): string[] => [
  String(figures.requests),
  String(figures.writes),
  figures.storageGigabyteMonths.toFixed(4),
  figures.snapshotGigabyteMonths.toFixed(4),
  `$${figures.dollars.toFixed(4)}`,
  `${((figures.transferredBytes ?? 0) / 1e6).toFixed(1)}MB`,
];

function printSummary({ month, clusters, owners, total }: UsageSummary): void {
  const time = (text = ''): string => withoutFraction(text) || '-';
  printTable([
    ['CLUSTER', 'OWNER', 'CREATED', 'DELETED', ...HEADINGS],
    ...clusters.map((one) => [one.name, one.owner || '-', time(one.createdAt), time(one.deletedAt), ...cells(one)]),
  ]);
  process.stdout.write('\n');
  printTable([
    ['OWNER', 'CLUSTERS', ...HEADINGS],
    ...[...owners, { owner: '<all>', ...total }].map((one) => [one.owner || '-', String(one.clusters), ...cells(one)]),
  ]);
  say(`\nUsage in ${month}. Storage and snapshots are in GB-months. The cost is modelled, not Cloudflare's bill.`);
}
