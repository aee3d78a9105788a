import type { Command } from 'commander';
import { type ClusterObject, versionOf } from '../../apiserver/tenants/cluster-resource.ts';
import { updateRecord } from '../../local/data-folder.ts';
import { changeBetween, changeText } from '../../local/version-report.ts';
import { type Client, hasStatus } from '../client.ts';
import { clusterPath, managementCommand, systemClient, writeQuery } from '../management.ts';
import { outputOption, printJson } from '../output.ts';
import { retry } from '../retry.ts';
import { findTarget, type TargetFlags } from '../target.ts';
import { checkedWrite } from '../version-check.ts';
import { declareRemovalFlags, declareSpecFlags, type SpecChange } from './spec-flags.ts';
import { untilSettled, type WaitFlags, withWaitFlags } from './wait.ts';

interface UpdateFlags extends TargetFlags, WaitFlags {
  output?: 'json';
  dryRun?: true;
}

const CONFLICT_RETRY_MS = 10_000;

export function declareUpdate(parent: Command): void {
  const summary = "change a cluster's version, settings, limits, expiry or placement; the rest is kept";
  const command = withWaitFlags(managementCommand(parent, 'update <name>', summary)).addOption(outputOption());
  const change = declareSpecFlags(command);
  declareRemovalFlags(command).action(async (name: string, flags: UpdateFlags) => {
    const system = systemClient(flags);
    const attempt = (): Promise<[ClusterObject, ClusterObject]> => replaceSpec(system, name, change, flags);
    const [before, after] = await retry(CONFLICT_RETRY_MS, attempt, (error) => hasStatus(error, 409));
    const cluster = flags.wait && !flags.dryRun ? await untilSettled(system, after, flags) : after;
    const { localData } = findTarget(flags);
    if (name === 'default' && localData !== undefined && !flags.dryRun)
      updateRecord(localData, { kubernetesVersion: versionOf(cluster) });
    if (flags.output === 'json') printJson(cluster);
    else process.stdout.write(`${outcomeOf(before, after, flags)}\n`);
  });
}

function outcomeOf(before: ClusterObject, after: ClusterObject, { dryRun, wait }: UpdateFlags): string {
  const { name, generation } = after.metadata;
  const changed = generation !== before.metadata.generation;
  const version = changeBetween(versionOf(before), after.spec.version);
  const action = version ? changeText(version) : 'updated';
  if (dryRun) return `Dry run: cluster ${name} ${changed ? `can be ${action}` : 'would be unchanged'}.`;
  return `Cluster ${name} is ${changed ? `${wait ? '' : 'being '}${action}` : 'unchanged'}.`;
}

/** Returns the object before and after. A merge patch would mix the old and new fields of a setting. */
async function replaceSpec(
  system: Client,
  name: string,
  change: SpecChange,
  { dryRun }: UpdateFlags,
): Promise<[ClusterObject, ClusterObject]> {
  const before = await system.json<ClusterObject>('GET', clusterPath(name));
  const spec = change(before.spec, before.spec.version ?? versionOf(before) ?? 'unknown');
  const after = await checkedWrite<ClusterObject>(system, {
    method: 'PATCH',
    path: clusterPath(name) + writeQuery(dryRun),
    cluster: name,
    change: changeBetween(versionOf(before), spec.version),
    headers: { 'content-type': 'application/json-patch+json' },
    body: [
      { op: 'replace', path: '/metadata/resourceVersion', value: before.metadata.resourceVersion },
      { op: 'add', path: '/spec', value: spec },
    ],
  });
  return [before, after];
}
