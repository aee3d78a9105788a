/** `cluster list` and `cluster get`. They read only Cluster objects, so they wake no cluster. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { Command } from 'commander';
import { stateOf } from '../../apiserver/config/protections.ts';
import {
  CLUSTERS_PATH,
  type ClusterObject,
  isBuiltIn,
  TENANCY_VERSION,
  versionOf,
} from '../../apiserver/tenants/cluster-resource.ts';
import {
  conditionOf,
  failingOf,
  isSettled,
  nodesWait,
  phaseOf,
  progressOf,
} from '../../apiserver/tenants/conditions.ts';
import { isObject } from '../../machinery/api/object.ts';
import { humanDuration } from '../../machinery/printers/format.ts';
import type { Client } from '../shared/client.ts';
import { clusterPath, managementCommand, systemClient } from '../shared/management.ts';
import { type OutputFormat, outputOption, printAs, printTable } from '../shared/output.ts';
import { clusterUrl, type TargetFlags } from '../shared/target.ts';
import { eventsLeftOut } from './events-left-out.ts';

type ShowFlags = TargetFlags & { output?: OutputFormat; selector?: string };
type Fields = Record<string, (cluster: ClusterObject) => string | undefined>;

const PAGE_SIZE = '500';
const NEW_MS = 5_000;

const COLUMNS: Fields = {
  Name: ({ metadata }) => metadata.name,
  Ready: (cluster) => conditionOf(cluster, 'Ready')?.status ?? 'False',
  Status: phaseOf,
  Age: ({ metadata }) => humanDuration(Math.max(0, Date.now() - Date.parse(metadata.creationTimestamp!))),
  Expires: ({ status }) =>
    status?.expiresAt && `in ${humanDuration(Math.max(0, Date.parse(status.expiresAt) - Date.now()))}`,
  Size: ({ status }) => (status?.sizeBytes === undefined ? undefined : `${(status.sizeBytes / 2 ** 20).toFixed(1)}Mi`),
  Replicas: ({ spec, status }) => (status?.placement ?? spec).replicas?.toString(),
  Locations: ({ spec, status }) => (status?.placement ?? spec).locations?.join(),
  Version: versionOf,
};

/** Each is a column only if a cluster has it. */
const OPTIONAL_COLUMNS: Fields = {
  Protected: ({ spec }) => (spec.deletionProtection ? 'yes' : undefined),
  Workloads: (cluster) => failingOf(cluster) && 'failing',
};

const DETAILS: Fields = {
  'Deletion protection': ({ spec }) => (spec.deletionProtection ? 'on' : undefined),
  Workloads: failingOf,
  Jurisdiction: ({ spec }) => spec.jurisdiction,
  Shards: ({ status }) => status?.shards?.map(({ name }) => name).join(),
  Events: eventsLeftOut,
  Nodes: ({ spec, status }) =>
    spec.nodes ? `${spec.nodes}${status?.nodeHost ? ` on host ${status.nodeHost.name}` : ''}` : undefined,
  'Cloned from': ({ spec }) => spec.from,
  Limits: ({ spec }) => pairs(spec.limits),
  Egress: ({ spec }) => spec.egress?.allow?.join(', '),
  Snapshots: ({ spec }) => pairs(spec.snapshots),
  'Last snapshot': ({ status }) => status?.lastSnapshot?.name,
  // Only their names: the values may hold tokens.
  Settings: ({ spec }) =>
    Object.keys(spec.settings ?? {})
      .filter((name) => name !== 'flags')
      .join(', '),
  Protections: ({ status }) =>
    status?.protections?.map((each) => (stateOf(status.settings, each) ? each : `${each} (off)`)).join(', '),
  Message: (cluster) => (isSettled(cluster) ? nodesWait(cluster)?.message : progressOf(cluster)),
};

const pairs = (fields: object = {}): string =>
  Object.entries(fields)
    .map((pair) => pair.join('='))
    .join(', ');

/** One `path=value` for each value that is not a map. */
const leaves = (fields: object, prefix = ''): string[] =>
  Object.entries(fields).flatMap(([name, value]) =>
    isObject(value)
      ? leaves(value, `${prefix}${name}.`)
      : `${prefix}${name}=${typeof value === 'string' ? value : JSON.stringify(value)}`,
  );

/** The first request to `system` creates the objects of the built-in clusters, which get their versions a moment later. */
async function listWithVersions(system: Client, selector: string | undefined): Promise<ClusterObject[]> {
  const isNew = (cluster: ClusterObject): boolean =>
    isBuiltIn(cluster.metadata.name) &&
    versionOf(cluster) === undefined &&
    Date.now() - Date.parse(cluster.metadata.creationTimestamp!) < NEW_MS;
  for (const end = Date.now() + NEW_MS; ; await sleep(100)) {
    const items = await listClusters(system, selector);
    if (!items.some(isNew) || Date.now() > end) return items;
  }
}

export function declareList(parent: Command): void {
  managementCommand(parent, 'list', 'list the clusters')
    .option('-l, --selector <labels>', 'only clusters with these labels')
    .addOption(outputOption())
    .action(async (flags: ShowFlags) => {
      const items = await listWithVersions(systemClient(flags), flags.selector);
      if (flags.output) return printAs(flags.output, { apiVersion: TENANCY_VERSION, kind: 'ClusterList', items });
      const optional = Object.entries(OPTIONAL_COLUMNS).filter(([, read]) => items.some(read));
      const columns = { ...COLUMNS, ...Object.fromEntries(optional) };
      const rows = items.map((cluster) => Object.values(columns).map((read) => read(cluster) ?? '-'));
      printTable([Object.keys(columns).map((name) => name.toUpperCase()), ...rows]);
    });
}

export function declareGet(parent: Command): void {
  managementCommand(parent, 'get <name>', 'describe a cluster')
    .addOption(outputOption())
    .action(async (name: string, flags: ShowFlags) => {
      const system = systemClient(flags);
      const cluster = await system.json<ClusterObject>('GET', clusterPath(name));
      if (flags.output) return printAs(flags.output, cluster);
      const fields: Fields = { ...COLUMNS, URL: () => clusterUrl(system.target.server, name), ...DETAILS };
      const rows = Object.entries(fields).map(([label, read]) => [`${label}:`, read(cluster) ?? '']);
      const effective = leaves(cluster.status?.settings ?? {}).map((line, i) => [i === 0 ? 'In effect:' : '', line]);
      printTable([...rows.filter(([, value]) => value !== ''), ...effective]);
    });
}

export async function listClusters(system: Client, labelSelector = ''): Promise<ClusterObject[]> {
  const items: ClusterObject[] = [];
  const query = new URLSearchParams({ limit: PAGE_SIZE, labelSelector });
  for (;;) {
    const page = await system.json<{ metadata: { continue?: string }; items: ClusterObject[] }>(
      'GET',
      `${CLUSTERS_PATH}?${query}`,
    );
    items.push(...page.items);
    if (!page.metadata.continue) return items;
    query.set('continue', page.metadata.continue);
  }
}
