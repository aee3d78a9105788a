/**
 * Records outside their Raft groups that `default` and `system` were created, so that empty replicas are never taken for a
 * new cluster. `gunwale start` keeps the record in the data folder; elsewhere it is in the tenant's Telemetry object.
 */
import type { Bindings } from '../bindings.ts';
import { usageNamespace } from '../services/usage.ts';
import { UnavailableError } from '../storage/keyspace.ts';
import { within } from '../within.ts';
import { tenantObject } from './placement.ts';

export const CREATION_PATH = '/v1/creation';
const TIMEOUT_MS = 4_000;

/** The JSON body of a request. The response is whether the shard is on record afterwards. */
export interface CreationRequest {
  tenant: string;
  shard: string;
  record?: true;
  /** The current voters, at which the next start of a local server begins. */
  members?: readonly number[] | undefined;
}

export class CreationRecordError extends UnavailableError {}

export interface CreationRecord {
  has(tenant: string, shard: string): Promise<boolean>;
  /** Durable when it resolves. */
  add(tenant: string, shard: string, members?: readonly number[]): Promise<void>;
}

/** Both methods throw CreationRecordError. Bindings without a place for the record have none. */
export function creationRecord(env: Bindings): CreationRecord {
  const known = new Set<string>();
  async function send(request: CreationRequest): Promise<boolean> {
    const { tenant, shard, members } = request;
    if (known.has(`${tenant}/${shard}`) && members === undefined) return true;
    const namespace = usageNamespace(env);
    const holder = env.CREATIONS ?? (namespace && tenantObject(env, namespace, tenant, `${tenant}/telemetry`));
    if (holder === undefined) return false;
    const isRecorded = await within(TIMEOUT_MS, post(holder, request)).catch((cause: unknown) => {
      throw new CreationRecordError(`the record of the cluster's creation is unavailable: ${String(cause)}`, { cause });
    });
    if (isRecorded) known.add(`${tenant}/${shard}`);
    return isRecorded;
  }
  return {
    has: (tenant, shard) => send({ tenant, shard }),
    add: async (tenant, shard, members) => void (await send({ tenant, shard, record: true, members })),
  };
}

async function post(holder: Pick<Fetcher, 'fetch'>, request: CreationRequest): Promise<boolean> {
  const response = await holder.fetch(`http://record${CREATION_PATH}`, {
    method: 'POST',
    body: JSON.stringify(request),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`${response.status} ${text}`);
  return text === 'true';
}
