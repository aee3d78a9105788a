/** `gunwale quota`: the OwnerQuota objects in `system`. */

import { createHash } from 'node:crypto';
import { type Command, InvalidArgumentError } from 'commander';
import { TENANCY_VERSION } from '../apiserver/tenants/cluster-resource.ts';
import {
  DEFAULT_CREATIONS_PER_DAY,
  DEFAULT_QUOTA,
  formatLimits,
  type OwnerQuota,
  type OwnerQuotaSpec,
  QUOTAS_PATH,
} from '../apiserver/tenants/owner-quota.ts';
import { names as commaList, UsageError } from '../local/usage.ts';
import { daysAsHours } from '../util/days.ts';
import { shellWord } from '../util/shell.ts';
import type { Client } from './shared/client.ts';
import { managementCommand, ownerName, systemClient } from './shared/management.ts';
import { type OutputFlags, outputOption, printAs, printTable, say } from './shared/output.ts';
import type { TargetFlags } from './shared/target.ts';

type SelectFlags = TargetFlags & { owner?: string; default?: boolean; retained?: boolean };
type SetFlags = SelectFlags & {
  clusters?: number;
  replicas?: number;
  nodes?: number;
  storage?: string;
  maxTtl?: string;
  names?: string[];
  creationsPerDay?: number;
};

export function declareQuota(parent: Command): void {
  const quota = parent.command('quota').description("limit each owner's clusters");
  managementCommand(quota, 'list', 'list the quotas')
    .addOption(outputOption())
    .action(async (flags: TargetFlags & OutputFlags) => {
      const items = await listQuotas(systemClient(flags));
      if (flags.output) printAs(flags.output, { apiVersion: TENANCY_VERSION, kind: 'OwnerQuotaList', items });
      else if (items.length === 0) say('There are no quotas.');
      else printQuotas(items);
    });
  withSelection(managementCommand(quota, 'set', 'create a quota, or change the limits that the flags name'))
    .option('--clusters <count>', 'number of clusters', count)
    .option('--replicas <count>', 'sum of their replicas', count)
    .option('--nodes <count>', 'sum of their container nodes', count)
    .option('--storage <quantity>', 'sum of their storage limits, such as 20Gi')
    .option('--max-ttl <duration>', 'longest TTL, such as 72h, or "unlimited"', daysAsHours)
    .option('--names <patterns>', 'names that the clusters may have, such as team-a-*,dev-{owner-id}', commaList)
    .option('--creations-per-day <count>', `clusters created in any 24 hours (${DEFAULT_CREATIONS_PER_DAY})`, count)
    .action(setQuota);
  withSelection(managementCommand(quota, 'delete', 'delete a quota'))
    .option('--retained', "instead, lift the suspension and limits that remain from the owner's deleted clusters")
    .action(deleteQuota);
}

const withSelection = (command: Command): Command =>
  command.option('--owner <user>', "this owner's quota", ownerName).option('--default', 'the quota for all owners');

function count(text: string): number {
  if (!/^\d{1,9}$/.test(text)) throw new InvalidArgumentError('It must be a whole number.');
  return Number(text);
}

async function listQuotas(system: Client): Promise<OwnerQuota[]> {
  return (await system.json<{ items: OwnerQuota[] }>('GET', QUOTAS_PATH)).items;
}

/** An owner can have several, if they were made with kubectl. */
async function selected(flags: SelectFlags): Promise<{ system: Client; names: string[] }> {
  if ((flags.owner === undefined) === (flags.default === undefined))
    throw new UsageError('Pass either --owner USER or --default.');
  const system = systemClient(flags);
  const quotas = (await listQuotas(system)).filter(
    ({ spec }) => spec.owner === flags.owner && (spec.retainedFrom !== undefined) === (flags.retained === true),
  );
  return { system, names: quotas.map(({ metadata }) => metadata.name) };
}

/** A user name is not a valid object name. */
const nameFor = (owner: string | undefined): string =>
  owner === undefined ? DEFAULT_QUOTA : `owner-${createHash('sha256').update(owner).digest('hex').slice(0, 12)}`;

async function setQuota(flags: SetFlags): Promise<void> {
  const { owner, clusters, replicas, nodes, storage, maxTtl: maxTTL, creationsPerDay } = flags;
  if ((clusters ?? replicas ?? nodes ?? storage ?? maxTTL ?? creationsPerDay ?? flags.names) === undefined)
    throw new UsageError(
      'Pass at least one of --clusters, --replicas, --nodes, --storage, --max-ttl, --creations-per-day and --names.',
    );
  const spec: OwnerQuotaSpec = {
    owner,
    clusters,
    replicas,
    nodes,
    storage,
    maxTTL,
    creationsPerDay,
    names: flags.names,
  };
  const { system, names } = await selected(flags);
  const quota = { apiVersion: TENANCY_VERSION, kind: 'OwnerQuota', metadata: { name: nameFor(owner) }, spec };
  const requests =
    names.length === 0
      ? [system.json<OwnerQuota>('POST', QUOTAS_PATH, quota)]
      : names.map((name) => system.json<OwnerQuota>('PATCH', `${QUOTAS_PATH}/${name}`, { spec }));
  printQuotas(await Promise.all(requests));
}

async function deleteQuota(flags: SelectFlags): Promise<void> {
  const { system, names } = await selected(flags);
  if (names.length === 0) throw new UsageError('There is no such quota.');
  for (const name of names) {
    await system.json('DELETE', `${QUOTAS_PATH}/${name}`);
    say(`Deleted quota ${name}.`);
  }
}

function printQuotas(quotas: OwnerQuota[]): void {
  const hasNodes = quotas.some(({ spec }) => spec.nodes !== undefined);
  const rows = quotas.map(({ metadata, spec }) => [
    metadata.name,
    spec.owner ?? '<all>',
    ...[spec.clusters, spec.replicas, spec.storage, spec.maxTTL].map((limit) => String(limit ?? '-')),
    spec.names === undefined ? '-' : spec.names.join() || '<none>',
    String(spec.creationsPerDay ?? '-'),
    formatLimits(spec.limits) || '-',
    ...(hasNodes ? [String(spec.nodes ?? '-')] : []),
  ]);
  const columns = ['NAME', 'OWNER', 'CLUSTERS', 'REPLICAS', 'STORAGE', 'MAX TTL', 'NAMES', 'PER DAY', 'LIMITS'];
  printTable([[...columns, ...(hasNodes ? ['NODES'] : [])], ...rows]);
  for (const { metadata, spec } of quotas)
    if (spec.retainedFrom !== undefined)
      say(
        `${metadata.name} remains from ${spec.retainedFrom.join(', ')}. To lift it: gunwale quota delete --retained --owner ${shellWord(spec.owner ?? '')}`,
      );
}
