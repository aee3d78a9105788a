import type { Command } from 'commander';
import { type ClusterObject, type ClusterSpec, versionOf } from '../../apiserver/tenants/cluster-resource.ts';
import { expiryWarning } from '../../apiserver/tenants/ttl.ts';
import { updateRecord } from '../../local/data/data-folder.ts';
import { changeBetween, changeText } from '../../local/data/version-report.ts';
import { UsageError } from '../../local/usage.ts';
import { type Client, hasStatus } from '../shared/client.ts';
import { type ConfirmFlags, confirm, isInteractive, withYesFlag } from '../shared/confirm.ts';
import { clusterPath, managementCommand, systemClient, writeQuery } from '../shared/management.ts';
import { type OutputFormat, outputOption, printAs } from '../shared/output.ts';
import { retry } from '../shared/retry.ts';
import { findTarget, type TargetFlags } from '../shared/target.ts';
import { checkedWrite } from '../shared/version-check.ts';
import { warnOfEvents } from './events-left-out.ts';
import { interruptibly } from './interrupt.ts';
import { explainUnknownProtection } from './protection.ts';
import { declareRemovalFlags, declareSpecFlags, type SpecChange } from './spec-flags.ts';
import { updateWarnings } from './update-warnings.ts';
import { untilNodesReady, untilSettled, type WaitFlags, withWaitFlags } from './wait.ts';

interface UpdateFlags extends TargetFlags, WaitFlags, ConfirmFlags {
  output?: OutputFormat;
}

interface Update {
  before: ClusterObject;
  spec: ClusterSpec;
}

const CONFLICT_RETRY_MS = 10_000;

export function declareUpdate(parent: Command): void {
  const summary = "change a cluster's version, settings, limits, expiry or placement; the rest is kept";
  const command = withWaitFlags(managementCommand(parent, 'update <name>', summary)).addOption(outputOption());
  const change = declareSpecFlags(withYesFlag(command));
  declareRemovalFlags(command).action(async (name: string, flags: UpdateFlags) => {
    const system = systemClient(flags);
    const confirmed: string[] = [];
    const plan = (): Promise<Update> => planUpdate(system, name, change, flags, confirmed);
    // The time for retries starts after the question.
    const planned = [await plan()];
    const attempt = async (): Promise<[ClusterObject, ClusterObject]> =>
      replaceSpec(system, planned.pop() ?? (await plan()), flags, confirmed);
    const [before, after] = await retry(CONFLICT_RETRY_MS, attempt, (error) => hasStatus(error, 409));
    // Other changes do not wait for a node host.
    const isAboutNodes =
      before.spec.nodes !== after.spec.nodes || before.metadata.generation === after.metadata.generation;
    const wait = isAboutNodes ? untilNodesReady : untilSettled;
    const hasExpired = expiryWarning(before, after.spec, new Date()) !== undefined;
    const waits = flags.wait && !flags.dryRun && !hasExpired;
    const cluster = waits
      ? await interruptibly(`Cluster ${name} is still being updated.`, () => wait(system, after, flags))
      : after;
    warnOfEvents(cluster, before);
    const { localData } = findTarget(flags);
    if (name === 'default' && localData !== undefined && !flags.dryRun)
      updateRecord(localData, { kubernetesVersion: versionOf(cluster) });
    if (flags.output) printAs(flags.output, cluster);
    else if (hasExpired)
      process.stdout.write(
        flags.dryRun
          ? `Dry run: cluster ${name} would be deleted.\n`
          : `Cluster ${name} has expired, and is being deleted.\n`,
      );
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

/** Asks about the warnings that are not among `confirmed`, and adds them. */
async function planUpdate(
  system: Client,
  name: string,
  change: SpecChange,
  flags: UpdateFlags,
  confirmed: string[],
): Promise<Update> {
  const before = await system.json<ClusterObject>('GET', clusterPath(name));
  const spec = change(before.spec, before.spec.version ?? versionOf(before) ?? 'unknown');
  const expiry = expiryWarning(before, spec, new Date());
  if (expiry !== undefined && !flags.yes && (flags.dryRun || !isInteractive()))
    throw new UsageError(
      `Nothing was changed, because ${expiry} Give a longer --ttl, or use "gunwale cluster delete ${name}".`,
    );
  const warnings = updateWarnings(before, spec, new Date()).filter((warning) => !confirmed.includes(warning));
  await confirm(warnings, flags);
  confirmed.push(...warnings);
  return { before, spec };
}

/** Returns the object before and after. A merge patch would mix the old and new fields of a setting. */
async function replaceSpec(
  system: Client,
  { before, spec }: Update,
  { dryRun }: UpdateFlags,
  shown: readonly string[],
): Promise<[ClusterObject, ClusterObject]> {
  const { name } = before.metadata;
  const after = await checkedWrite<ClusterObject>(system, {
    method: 'PATCH',
    path: clusterPath(name) + writeQuery(dryRun),
    cluster: name,
    shown,
    change: changeBetween(versionOf(before), spec.version),
    headers: { 'content-type': 'application/json-patch+json' },
    body: [
      { op: 'replace', path: '/metadata/resourceVersion', value: before.metadata.resourceVersion },
      { op: 'add', path: '/spec', value: spec },
    ],
  }).catch(explainUnknownProtection);
  return [before, after];
}
