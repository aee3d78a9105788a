/** A cluster's account in the ledger: the latest value of each counter, from which a reading's growth follows. */

import type { UsageTotals } from '../../src/protocol/services/activity.ts';
import { type Billed, meteringOf, NOTHING_BILLED, sumBilled } from '../../src/protocol/services/object-usage.ts';
import {
  type ClusterIdentity,
  type Footprint,
  monthOf,
  monthStart,
  RETAINED_MONTHS,
  type Reading,
  type Traffic,
} from '../../src/protocol/services/usage.ts';

/** No cluster writes more than this at once, plus the rate. */
const MAX_WRITES = 1_000_000;
const MAX_WRITES_PER_MS = 10;
/** After a lost response, a transfer is reported again at once, and a tunnel's reading after ten minutes. */
const KEPT_TRANSFER_IDS = 32;
/** More than a deletion erases, each of which sends its totals once more. */
const KEPT_METERS = 100;
/** Those of three shards, before and after a move. */
const KEPT_REPLICAS = 40;
const NO_TRAFFIC: Readonly<Traffic> = { requests: 0, writes: 0, activeSeconds: 0 };

export interface Account {
  uid: string;
  /** Absent until the Cluster controller has named it. */
  identity?: ClusterIdentity | undefined;
  deletedAt?: string;
  traffic: Traffic;
  /** Of the meters after the first, by generation. */
  laterTraffic?: Record<number, Traffic>;
  footprint?: (Footprint & { at: number }) | undefined;
  /** The highest counts of the latest replicas. */
  billed?: Record<string, Billed>;
  snapshotBytes: number;
  /** Of the latest transfers and readings of tunnels. */
  transferIds?: string[];
  /** Storage has been charged up to here. */
  chargedAt: number;
}

export const NO_USAGE: Readonly<UsageTotals> = {
  requests: 0,
  writes: 0,
  replicaWrites: 0,
  activeSeconds: 0,
  storedByteSeconds: 0,
  snapshotByteSeconds: 0,
};

export function addTotals(totals: UsageTotals, more: Partial<UsageTotals>): UsageTotals {
  const sum = { ...totals };
  for (const [name, value] of Object.entries(more) as [keyof UsageTotals, number][])
    sum[name] = (sum[name] ?? 0) + value;
  return sum;
}

export const newAccount = (uid: string, now: number): Account => ({
  uid,
  traffic: NO_TRAFFIC,
  snapshotBytes: 0,
  chargedAt: now,
});

/** The storage that has not been charged yet, at its last known size, by month. */
export function storageSince(account: Account, now: number): Map<string, Partial<UsageTotals>> {
  const months = new Map<string, Partial<UsageTotals>>();
  if (account.deletedAt !== undefined) return months;
  for (let from = Math.max(account.chargedAt, monthStart(now, 1 - RETAINED_MONTHS)); from < now;) {
    const to = Math.min(now, monthStart(from, 1));
    const seconds = (to - from) / 1000;
    months.set(monthOf(from), {
      storedByteSeconds: (account.footprint?.storedBytes ?? 0) * seconds,
      snapshotByteSeconds: account.snapshotBytes * seconds,
    });
    from = to;
  }
  return months;
}

/** Moves the counters forward, and returns by how much. */
export function advance(account: Account, reading: Reading, now: number): Partial<UsageTotals> {
  const { generation } = reading;
  const before = generation ? (account.laterTraffic?.[generation] ?? NO_TRAFFIC) : account.traffic;
  const { traffic = before } = reading;
  const after = {
    requests: Math.max(before.requests, traffic.requests),
    writes: Math.max(before.writes, traffic.writes),
    activeSeconds: Math.max(before.activeSeconds, traffic.activeSeconds),
  };
  if (!generation) account.traffic = after;
  else {
    const meters = Object.entries({ ...account.laterTraffic, [generation]: after });
    account.laterTraffic = Object.fromEntries(meters.slice(-KEPT_METERS));
  }
  account.snapshotBytes = reading.snapshotBytes ?? account.snapshotBytes;
  const writes = advanceFootprint(account, reading, now);
  const replicas = account.footprint?.replicas ?? 1;
  const transfer = unlessRepeated(account, reading.transfer);
  const modelled = {
    ...(transfer && { transferredBytes: transfer.bytes, transferredRecords: transfer.records }),
    requests: after.requests - before.requests,
    writes,
    replicaWrites: writes * replicas + (transfer?.copiedRecords ?? 0),
    activeSeconds: (after.activeSeconds - before.activeSeconds) * replicas,
  };
  const { billed } = reading.footprint ?? account.footprint ?? {};
  const tunnel = unlessRepeated(account, reading.tunnel)?.billed;
  // Without the replicas' counts, their requests are modelled, and a total of counted ones would replace that model.
  if (billed === undefined && (tunnel === undefined || account.footprint !== undefined))
    return { ...modelled, activeSeconds: modelled.activeSeconds + (tunnel?.[1] ?? 0) };
  const [rowsWritten, activeSeconds, objectRequests, rowsLoaded] = sumBilled([
    advanceBilled(account, billed ?? {}),
    meteringOf(after.activeSeconds - before.activeSeconds),
    tunnel ?? NOTHING_BILLED,
  ]);
  return {
    ...modelled,
    rowsWritten,
    activeSeconds,
    objectRequests,
    rowsLoaded,
    coveredReplicaWrites: modelled.replicaWrites,
  };
}

function advanceBilled(account: Account, billed: NonNullable<Footprint['billed']>): Billed {
  const highest = new Map(Object.entries(account.billed ?? {}));
  const growths = Object.entries(billed).map(([replica, counts]) => {
    const last = highest.get(replica) ?? NOTHING_BILLED;
    const growth = last.map((count, i) => Math.max(0, counts[i]! - count)) as Billed;
    highest.delete(replica);
    highest.set(replica, sumBilled([last, growth]));
    return growth;
  });
  account.billed = Object.fromEntries([...highest].slice(-KEPT_REPLICAS));
  return sumBilled(growths);
}

function unlessRepeated<T extends { id: string }>(account: Account, report: T | undefined): T | undefined {
  const { transferIds = [] } = account;
  if (report === undefined || transferIds.includes(report.id)) return undefined;
  // A tunnel repeats only its latest reading, so a busy one does not push out the ids of the others.
  const [source] = report.id.split(' ');
  account.transferIds = [...transferIds.filter((id) => !id.startsWith(`${source} `)), report.id].slice(
    -KEPT_TRANSFER_IDS,
  );
  return report;
}

function advanceFootprint(account: Account, { footprint, isNew }: Reading, now: number): number {
  if (footprint === undefined) return 0;
  const last = account.footprint;
  account.footprint = { ...footprint, at: now };
  // An older cluster's count includes writes of months that were not metered.
  if (last === undefined && !isNew) return account.traffic.writes;
  if (last !== undefined && last.shards !== footprint.shards) return 0;
  const growth = footprint.writes - (last?.writes ?? 0);
  // The count jumps if a release that does not note skipped revisions has restored a snapshot.
  if (growth < -MAX_WRITES || growth > MAX_WRITES + (now - (last?.at ?? now)) * MAX_WRITES_PER_MS) return 0;
  if (growth >= 0) return growth;
  account.footprint = last;
  return 0;
}
