import { danglingCondition } from '../apiserver/flowcontrol/dangling.ts';
import { mapOf, objects, text } from '../machinery/api/fields.ts';
import type { JsonObject } from '../machinery/api/object.ts';
import { formatTime } from '../machinery/api/time.ts';
import { ApiClient, type LoopConnection, unlessMissing } from './connection.ts';
import type { Outcome } from './outcome.ts';

const ROOT = '/apis/flowcontrol.apiserver.k8s.io/v1';
const MANAGER = 'api-priority-and-fairness-config-consumer-v1';
/** Levels that are in force without an object too. */
const MANDATORY: ReadonlySet<string> = new Set(['exempt', 'catch-all']);

/** As upstream, so that a writer which disagrees about the condition causes no endless exchange. */
const MAX_UPDATES = 6;
const WINDOW_MS = 60_000;

type Update = [schema: string, at: number];

/** Sets the `Dangling` condition on the FlowSchemas of a priority level. */
export async function markDangling(level: string, connection: LoopConnection): Promise<Outcome> {
  const { notes } = connection.run!;
  const note = `flowschema ${level}`;
  const now = connection.now().getTime();
  const recent = ((await notes.get<Update[]>(note)) ?? []).filter(([, at]) => at > now - WINDOW_MS);
  const bySchema = Map.groupBy(recent, ([schema]) => schema);
  const api = new ApiClient(connection);
  const { names, condition } = await findOutdated(api, level);
  try {
    for (const name of names) {
      if ((bySchema.get(name)?.length ?? 0) >= MAX_UPDATES) continue;
      await unlessMissing(
        api.apply(`${ROOT}/flowschemas/${encodeURIComponent(name)}/status?fieldManager=${MANAGER}&force=true`, {
          apiVersion: 'flowcontrol.apiserver.k8s.io/v1',
          kind: 'FlowSchema',
          metadata: { name },
          status: { conditions: [{ ...condition, lastTransitionTime: formatTime(connection.now()) }] },
        }),
      );
      recent.push([name, connection.now().getTime()]);
    }
  } finally {
    await notes.set(note, recent.length > 0 ? recent : undefined);
  }
  return recent.length > 0 ? { again: recent[0]![1] + WINDOW_MS - now } : 'done';
}

/** The condition that a level's FlowSchemas should have, and those that lack it. */
async function findOutdated(api: ApiClient, level: string): Promise<{ names: string[]; condition?: JsonObject }> {
  const schemas = objects((await unlessMissing(api.get(`${ROOT}/flowschemas`)))?.items);
  const own = schemas.filter(({ spec }) => text(mapOf(mapOf(spec).priorityLevelConfiguration).name) === level);
  if (own.length === 0) return { names: [] };
  const path = `${ROOT}/prioritylevelconfigurations/${encodeURIComponent(level)}`;
  const exists = MANDATORY.has(level) || (await unlessMissing(api.get(path))) !== undefined;
  const condition = danglingCondition(level, exists);
  const outdated = own.filter(
    ({ status }) => !objects(mapOf(status).conditions).some((known) => says(known, condition)),
  );
  return { names: outdated.map(({ metadata }) => text(mapOf(metadata).name)), condition };
}

const says = (known: JsonObject, wanted: JsonObject) =>
  Object.entries(wanted).every(([key, value]) => known[key] === value);
