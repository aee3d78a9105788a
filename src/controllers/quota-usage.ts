/** Counts what a quota bounds, through views. */

import { overdueAfter } from '../apiserver/admission/quota/pods.ts';
import { countable, entriesFor, needsValues, usageOf } from '../apiserver/admission/quota/recount.ts';
import type { Features } from '../machinery/api/features.ts';
import { mapOf } from '../machinery/api/fields.ts';
import type { KubeObject } from '../machinery/api/object.ts';
import { releaseOf } from '../machinery/api/releases.ts';
import type { Resource } from '../machinery/api/resource.ts';
import { add, addInto, listOf, type ResourceList } from '../machinery/api/resource-lists.ts';
import { stringifyJson } from '../machinery/codec/json/json.ts';
import { countDevices } from './quota-devices.ts';
import type { ControllerClient } from './runtime/client.ts';
import { filterSliced, stepsOfBytes } from './runtime/step-meter.ts';
import { readKeys, readView } from './runtime/views.ts';

export interface Usage {
  used: ResourceList;
  /** When it changes without a write, because a terminating pod becomes overdue. Infinity if never. */
  changesAt: number;
}

/** What one object counts for. The lists are JSON, so that equal ones are summed together. */
interface Share {
  used: string;
  later?: { from: number; used: string };
}

function shareOf(quota: KubeObject, row: Resource, object: KubeObject, gates: Features): Share {
  const usedAt = (time: number): string => JSON.stringify(usageOf(quota, row, object, new Date(time), gates));
  const used = usedAt(0);
  const from = (overdueAfter(object) ?? Infinity) + 1;
  return from < Infinity && usedAt(from) !== used ? { used, later: { from, used: usedAt(from) } } : { used };
}

/** Adds by doubling. */
function addTimes(total: ResourceList, list: ResourceList, times: number): void {
  for (let [part, rest] = [list, times]; rest > 0; [part, rest] = [add(part, part), rest >> 1])
    if (rest % 2 === 1) addInto(total, part);
}

export async function countUsage(
  cluster: ControllerClient,
  rows: readonly Resource[],
  quota: KubeObject,
): Promise<Usage> {
  const { namespace = '', name } = quota.metadata;
  const names = Object.keys(listOf(mapOf(quota.spec).hard));
  const { config } = cluster.connection;
  const usage: Usage = { used: {}, changesAt: Infinity };
  const version = `${releaseOf(config)} ${stringifyJson(mapOf(quota.spec))}`;
  const counted = filterSliced(rows, (row) => countable(row, names), 50 + 10 * names.length);
  for (const resource of await cluster.meter.run(counted)) {
    await cluster.meter.spend(stepsOfBytes(version.length));
    addInto(usage.used, Object.fromEntries(entriesFor(quota, resource).map((entry) => [entry, '0'])));
    if (!needsValues(resource)) {
      const { size } = await readKeys(cluster, resource, { namespace });
      addTimes(usage.used, usageOf(quota, resource, { metadata: {} }, cluster.connection.now()), size);
      continue;
    }
    const shares = await readView(cluster, {
      name: `quota ${name}`,
      version,
      resource,
      filter: { namespace },
      summarize: (object) => shareOf(quota, resource, object, config),
    });
    const { now } = cluster;
    const counts = new Map<string, number>();
    for (const { used, later } of shares.values()) {
      const current = later !== undefined && later.from <= now ? later.used : used;
      counts.set(current, (counts.get(current) ?? 0) + 1);
      if (later !== undefined && later.from > now) usage.changesAt = Math.min(usage.changesAt, later.from);
    }
    for (const [used, count] of counts) {
      await cluster.meter.spend(stepsOfBytes(used.length) * count.toString(2).length);
      addTimes(usage.used, JSON.parse(used), count);
    }
  }
  addInto(usage.used, await countDevices(cluster, quota, names));
  return usage;
}
