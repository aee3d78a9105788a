import { conditionsOf, danglingCondition, levelOf } from '../apiserver/flowcontrol/dangling.ts';
import { mapOf, objects, text } from '../machinery/api/fields.ts';
import type { JsonObject } from '../machinery/api/object.ts';
import { formatTime } from '../machinery/api/time.ts';
import type { ControllerClient } from './runtime/client.ts';
import { type ApiClient, unlessMissing } from './runtime/connection.ts';
import { againIn, type Outcome } from './runtime/outcome.ts';
import { retryLater } from './runtime/write.ts';

const ROOT = '/apis/flowcontrol.apiserver.k8s.io/v1';
const MANAGER = 'api-priority-and-fairness-config-consumer-v1';
/** Levels that are in force without an object too. */
const MANDATORY: ReadonlySet<string> = new Set(['exempt', 'catch-all']);

/**
 * Limits the exchange with a writer that disagrees about the condition. Upstream attempts six, but decides from a cache,
 * so some of them change nothing.
 */
const MAX_UPDATES = 5;
const WINDOW_MS = 60_000;
/** All levels share one note of bounded size, so nothing has to wake the cluster to remove it. */
const NOTE = 'flowschema updates';
const MAX_NOTED = 600;

type Update = [schema: string, at: number];

/** Sets the `Dangling` condition on the FlowSchemas of a priority level. */
export async function markDangling(cluster: ControllerClient, level: string): Promise<Outcome> {
  const { api, connection, notes } = cluster;
  const { names, condition } = await findOutdated(api, level);
  if (names.length === 0) return 'done';
  const recent = (all: Update[] = []): Update[] => all.filter(([, at]) => at > cluster.now - WINDOW_MS);
  const earlier = Map.groupBy(recent(await notes.get<Update[]>(NOTE)), ([schema]) => schema);
  const updates: Update[] = [];
  let due = Infinity;
  try {
    for (const name of names) {
      const oldest = earlier.get(name)?.at(-MAX_UPDATES);
      if (oldest !== undefined) {
        due = Math.min(due, oldest[1] + WINDOW_MS);
        continue;
      }
      const isWritten = await unlessMissing(
        api.apply(`${ROOT}/flowschemas/${encodeURIComponent(name)}/status?fieldManager=${MANAGER}&force=true`, {
          apiVersion: 'flowcontrol.apiserver.k8s.io/v1',
          kind: 'FlowSchema',
          metadata: { name },
          status: { conditions: [{ ...condition, lastTransitionTime: formatTime(connection.now()) }] },
        }),
      ).then(() => true, retryLater(cluster, `FlowSchema ${name}`));
      if (isWritten) updates.push([name, cluster.now]);
    }
  } finally {
    if (updates.length > 0) await notes.update<Update[]>(NOTE, (all) => [...recent(all), ...updates].slice(-MAX_NOTED));
  }
  return againIn(due - cluster.now);
}

/** The condition that a level's FlowSchemas should have, and those that lack it. */
async function findOutdated(api: ApiClient, level: string): Promise<{ names: string[]; condition?: JsonObject }> {
  const schemas = objects((await unlessMissing(api.get(`${ROOT}/flowschemas`)))?.items);
  const own = schemas.filter((schema) => levelOf(schema) === level);
  if (own.length === 0) return { names: [] };
  const path = `${ROOT}/prioritylevelconfigurations/${encodeURIComponent(level)}`;
  const exists = MANDATORY.has(level) || (await unlessMissing(api.get(path))) !== undefined;
  const condition = danglingCondition(level, exists);
  const outdated = own.filter((schema) => !conditionsOf(schema).some((known) => says(known, condition)));
  return { names: outdated.map(({ metadata }) => text(mapOf(metadata).name)), condition };
}

const says = (known: JsonObject, wanted: JsonObject) =>
  Object.entries(wanted).every(([key, value]) => known[key] === value);
