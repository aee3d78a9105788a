/** What is counted for `gunwale usage`, on its way from isolates to a cluster's meter and on to the deployment's ledger. */

import type { Bindings } from '../bindings.ts';
import { type Placement, tenantObject } from '../groups/placement.ts';
import { repeatIfRetryable } from '../platform-errors.ts';
import { within } from '../within.ts';
import type { UsageTotals } from './activity.ts';
import type { Billed } from './object-usage.ts';

/** The ledger is an object of the Telemetry class. The names of a tenant's objects start with its uid and a slash. */
export const LEDGER_NAME = 'usage-ledger';
/** Months that the ledger keeps, the current one included. */
export const RETAINED_MONTHS = 13;
export const MONTH: RegExp = /^\d{4}-(0[1-9]|1[0-2])$/;
const TIMEOUT_MS = 10_000;

/** Where a cluster's replicas are. */
export interface ShardMap {
  replicas: readonly number[];
  shards: readonly { name: string; replicas: readonly number[] }[];
  placement?: Placement | undefined;
}

/** What an isolate has served since its previous report. */
export interface UsageReport extends ShardMap {
  requests: number;
  writes: number;
  /** Start times of the activity intervals in which it served anything. */
  intervals: number[];
}

/** The sum of all reports. It only grows, so sending it twice is harmless. */
export interface Traffic {
  requests: number;
  /** Stands in for the replicas' count until they have been read once. */
  writes: number;
  activeSeconds: number;
}

/** As read from the replicas. */
export interface Footprint {
  /** Puts and deletes since the cluster was created. */
  writes: number;
  /** Of shard `main`. */
  replicas: number;
  /** Of all replicas. */
  storedBytes: number;
  /** The names of the other shards that it includes. */
  shards?: string | undefined;
  /** By `SHARD/ID/SINCE`. Absent while a replica runs an older release. */
  billed?: Record<string, Billed> | undefined;
}

/** What a management operation has read and written since its previous report. */
export interface Transfer {
  bytes: number;
  records: number;
  /** Those that went to a new replica. Unlike other writes, they take no revision. */
  copiedRecords: number;
}

export interface ClusterIdentity {
  name: string;
  owner: string;
  createdAt: string;
}

/** Any part may be missing, and any reading may arrive twice. */
export interface Reading {
  uid: string;
  traffic?: Traffic | undefined;
  /** Of the meter, unless it is the first. Each counts traffic from zero. */
  generation?: number | undefined;
  footprint?: Footprint | undefined;
  transfer?: Transfer & { id: string };
  /** What a Tunnel object has counted since its previous reading. It comes without the other parts. `id`: `SOURCE RANDOM`. */
  tunnel?: { id: string; billed: Billed };
  /** The rest comes from the Cluster controller. */
  identity?: ClusterIdentity;
  /** All writes of the first footprint are recent. */
  isNew?: boolean;
  snapshotBytes?: number | undefined;
  deleted?: boolean;
}

export interface LedgerEntry extends ClusterIdentity {
  uid: string;
  deletedAt?: string;
  totals: UsageTotals;
}

export interface LedgerQuery {
  month: string;
  owner?: string | undefined;
  /** From the previous page. */
  after?: string | undefined;
}

export interface LedgerPage {
  entries: LedgerEntry[];
  after?: string | undefined;
}

export interface LedgerClient {
  /** Returns whether the ledger has a footprint of the cluster. */
  record(reading: Reading): Promise<boolean>;
  query(query: LedgerQuery): Promise<LedgerPage>;
}

/** In UTC, as `YYYY-MM`. */
export const monthOf = (time: number): string => new Date(time).toISOString().slice(0, 7);

/** The start of the month that is `offset` months after the one of `time`. */
export function monthStart(time: number, offset = 0): number {
  const date = new Date(time);
  return Date.UTC(date.getUTCFullYear(), date.getUTCMonth() + offset);
}

export const usageNamespace = (env: Bindings): DurableObjectNamespace | undefined => env.TELEMETRY ?? env.USAGE;

export function ledgerClient(env: Bindings): LedgerClient | undefined {
  const namespace = usageNamespace(env);
  if (namespace === undefined) return undefined;
  const attempt = async <T>(operation: string, message: object): Promise<T> => {
    const stub = tenantObject(env, namespace, 'system', LEDGER_NAME);
    const response = await stub.fetch(`http://ledger/v1/${operation}`, {
      method: 'POST',
      body: JSON.stringify(message),
    });
    const text = await response.text();
    if (!response.ok) throw new Error(`the usage ledger responded with ${response.status}: ${text}`);
    return JSON.parse(text) as T;
  };
  const post = <T>(operation: string, message: object): Promise<T> =>
    within(
      TIMEOUT_MS,
      repeatIfRetryable(() => attempt<T>(operation, message)),
    );
  return { record: (reading) => post('record', reading), query: (query) => post('query', query) };
}
