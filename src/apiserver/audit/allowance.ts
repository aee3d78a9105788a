/** `spec.limits.auditBytesPerHour`: what a cluster's audit events may cost the operator. */

import { Buffer } from 'node:buffer';
import { LRUCache } from 'lru-cache';
import { list, mapOf, text } from '../../machinery/api/fields.ts';
import { ANONYMOUS } from '../../machinery/api/identity.ts';
import { type StatusError, tooManyRequests } from '../../machinery/status/status.ts';
import { logLimited } from '../../protocol/platform-errors.ts';
import { type Account as Client, FairShares, RecentShares } from '../../util/fair-shares.ts';
import { accountOf } from '../tenants/client-account.ts';
import { TENANCY_GROUP } from '../tenants/cluster-resource.ts';
import { formatBytes, limitCause } from '../tenants/limits.ts';
import type { AuditEvent } from './event.ts';
import type { EventWriter, SinkCounts, SinkRuntime } from './sink.ts';
import { withoutBodies } from './truncate.ts';

const HOUR_MS = 3_600_000;
/** How much of the allowance may be spent, so that neither bodies nor strangers displace the record of who did what. */
const BODIES_SHARE = 1 / 8;
const UNAUTHENTICATED_SHARE = 1 / 2;
/** Clients below their share may overdraw this much, which the refill repays before the others get any. */
const RESERVE_SHARE = 1 / 4;
/** A write to the queue is billed as a request and rows, however small it is. */
const MIN_QUEUED_BYTES = 16 << 10;
const DROPPED_ANNOTATION = `${TENANCY_GROUP}/dropped-events`;

interface Account {
  spent: number;
  at: number;
  dropped: number;
  /** In KiB. */
  recent?: RecentShares;
  overdrawn?: FairShares | undefined;
}

/** Not kept with a cluster's server, which every change of its settings replaces. */
const accounts = new LRUCache<string, Account>({ max: 4_096 });

/** Holds an hour's bytes and refills evenly. */
export class Allowance {
  readonly limit: number;
  readonly #key: string;
  readonly #now: () => number;

  constructor(key: string, limit: number, now: () => number) {
    this.#key = key;
    this.limit = limit;
    this.#now = now;
  }

  get account(): Account {
    const now = this.#now();
    const account: Account = accounts.get(this.#key) ?? { spent: 0, at: now, dropped: 0 };
    const refill = (Math.max(0, now - account.at) * this.limit) / HOUR_MS;
    account.spent = Math.max(0, Math.min(account.spent, this.limit + (account.overdrawn?.total ?? 0)) - refill);
    account.at = now;
    accounts.set(this.#key, account);
    return account;
  }

  take(bytes: number, share = 1): boolean {
    const { account } = this;
    if (account.spent + bytes > this.limit * share) return false;
    account.spent += bytes;
    return true;
  }

  takeFor(client: Client, bytes: number): boolean {
    const { account } = this;
    account.recent ??= new RecentShares(HOUR_MS / 6);
    account.recent.advance(account.at);
    if (account.spent <= this.limit) account.overdrawn = undefined;
    if (!this.take(bytes)) {
      account.overdrawn ??= new FairShares();
      if (!account.recent.isBelowShare(client, bytes / 1024)) return false;
      if (!account.overdrawn.fitsReserve(client, bytes, this.limit * RESERVE_SHARE)) return false;
      account.overdrawn.add(client, bytes);
      account.spent += bytes;
    }
    account.recent.add(client, bytes / 1024);
    return true;
  }
}

const auditExceeded = (limit: number): StatusError =>
  tooManyRequests(
    `the request cannot be audited: the cluster has exceeded its limit of ${formatBytes(limit)} an hour (spec.limits.auditBytesPerHour)`,
    10,
    limitCause('auditBytesPerHour'),
  );

interface LimitedLog {
  cluster: string;
  allowance: Allowance;
  encode: (event: AuditEvent) => string;
  isStrict: boolean;
  counts: SinkCounts;
}

/** Events lose their bodies first and are then dropped. The next one that is written says how many are missing. */
export function limitedLog(
  sink: EventWriter,
  { cluster, allowance, encode, isStrict, counts }: LimitedLog,
): EventWriter {
  const sizeOf = (event: AuditEvent): number => Buffer.byteLength(encode(event)) + 1;
  const fits = (event: AuditEvent): boolean => {
    const { username, groups } = mapOf(event.user);
    const name = text(username);
    if (name === '' || name === ANONYMOUS) return allowance.take(sizeOf(event), UNAUTHENTICATED_SHARE);
    return allowance.takeFor(accountOf({ name, groups: list(groups).map(text) }), sizeOf(event));
  };
  const fitting = (event: AuditEvent): AuditEvent | undefined => {
    if (event.requestObject === undefined && event.responseObject === undefined) return fits(event) ? event : undefined;
    if (allowance.take(sizeOf(event), BODIES_SHARE)) return event;
    const reduced = withoutBodies(event);
    if (!fits(reduced)) return undefined;
    counts.auditErrors('limit-truncate', 1);
    return reduced;
  };
  return {
    write(event) {
      const { account } = allowance;
      const annotations = { ...mapOf(event.annotations), [DROPPED_ANNOTATION]: String(account.dropped) };
      const written = fitting(account.dropped === 0 ? event : { ...event, annotations });
      account.dropped = written === undefined ? account.dropped + 1 : 0;
      if (written !== undefined) return sink.write(written);
      counts.auditErrors('limit', 1);
      logLimited('audit limit', `cluster ${cluster} exceeds spec.limits.auditBytesPerHour, and events are dropped`);
      return isStrict ? Promise.resolve(auditExceeded(allowance.limit)) : undefined;
    },
  };
}

/** The sinks count what the queue refuses as lost. */
export function limitedQueue(enqueue: SinkRuntime['enqueue'], allowance: Allowance): SinkRuntime['enqueue'] {
  if (enqueue === undefined) return undefined;
  return async (events) => {
    const bytes = events.reduce((sum, event) => sum + Buffer.byteLength(event), 0);
    if (!allowance.take(Math.max(bytes, MIN_QUEUED_BYTES)))
      throw new Error('spec.limits.auditBytesPerHour is exceeded');
    return enqueue(events);
  };
}
