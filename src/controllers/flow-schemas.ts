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

/** Says in the status of each FlowSchema of a priority level whether there is that level. */
export async function markDangling(level: string, connection: LoopConnection): Promise<Outcome> {
  const api = new ApiClient(connection);
  const schemas = objects((await unlessMissing(api.get(`${ROOT}/flowschemas`)))?.items);
  const own = schemas.filter(({ spec }) => text(mapOf(mapOf(spec).priorityLevelConfiguration).name) === level);
  if (own.length === 0) return 'done';
  const path = `${ROOT}/prioritylevelconfigurations/${encodeURIComponent(level)}`;
  const exists = MANDATORY.has(level) || (await unlessMissing(api.get(path))) !== undefined;
  const condition = danglingCondition(level, exists);
  for (const { metadata, status } of own) {
    const name = text(mapOf(metadata).name);
    const known = objects(mapOf(status).conditions).find(({ type }) => type === condition.type);
    if (known !== undefined && says(known, condition)) continue;
    await unlessMissing(
      api.apply(`${ROOT}/flowschemas/${encodeURIComponent(name)}/status?fieldManager=${MANAGER}&force=true`, {
        apiVersion: 'flowcontrol.apiserver.k8s.io/v1',
        kind: 'FlowSchema',
        metadata: { name },
        status: { conditions: [{ ...condition, lastTransitionTime: formatTime(connection.now()) }] },
      }),
    );
  }
  return 'done';
}

const says = (known: JsonObject, wanted: JsonObject) =>
  Object.entries(wanted).every(([key, value]) => known[key] === value);
