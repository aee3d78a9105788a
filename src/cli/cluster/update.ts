import { json } from 'node:stream/consumers';
import type { Command } from 'commander';
import type { ClusterObject } from '../../apiserver/tenants/cluster-resource.ts';
import { type Client, hasStatus } from '../client.ts';
import { clusterPath, managementCommand, systemClient } from '../management.ts';
import { outputOption, printJson } from '../output.ts';
import { retry } from '../retry.ts';
import type { TargetFlags } from '../target.ts';
import { declareRemovalFlags, declareSpecFlags, type SpecChange } from './spec-flags.ts';
import { untilSettled, type WaitFlags, withWaitFlags } from './wait.ts';

const CONFLICT_RETRY_MS = 10_000;

export function declareUpdate(parent: Command): void {
  const summary = "change a cluster's settings, limits, expiry or placement; the rest is kept";
  const command = withWaitFlags(managementCommand(parent, 'update <name>', summary)).addOption(outputOption());
  const change = declareSpecFlags(command);
  declareRemovalFlags(command).action(async (name: string, flags: TargetFlags & WaitFlags & { output?: 'json' }) => {
    const system = systemClient(flags);
    const attempt = (): Promise<[ClusterObject, ClusterObject]> => replaceSpec(system, name, change);
    const [before, after] = await retry(CONFLICT_RETRY_MS, attempt, (error) => hasStatus(error, 409));
    const cluster = flags.wait ? await untilSettled(system, after, flags) : after;
    const outcome = flags.wait ? 'updated' : 'being updated';
    const changed = after.metadata.generation !== before.metadata.generation;
    if (flags.output === 'json') printJson(cluster);
    else process.stdout.write(`Cluster ${name} is ${changed ? outcome : 'unchanged'}.\n`);
  });
}

/** Returns the object before and after. A merge patch would mix the old and new fields of a setting. */
async function replaceSpec(system: Client, name: string, change: SpecChange): Promise<[ClusterObject, ClusterObject]> {
  const before = await system.json<ClusterObject>('GET', clusterPath(name));
  const { body } = await system.transfer('PATCH', `${clusterPath(name)}?fieldValidation=Strict`, {
    headers: { 'content-type': 'application/json-patch+json' },
    body: [
      { op: 'replace', path: '/metadata/resourceVersion', value: before.metadata.resourceVersion },
      { op: 'add', path: '/spec', value: change(before.spec) },
    ],
  });
  return [before, (await json(body)) as ClusterObject];
}
