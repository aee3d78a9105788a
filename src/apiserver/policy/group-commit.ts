/**
 * A policy write invalidates every other proposal in flight, so an isolate sends its concurrent policy writes as one batch.
 * Each write is checked against the policy that the writes before it in the batch produce, and the batch commits only under
 * the policy revision it started from. The outcome equals that of committing them one by one.
 */

import { holds } from '../../keyspace/layers/sharded.ts';
import { withDeadlineOf } from '../../keyspace/shared/first-write.ts';
import type { KeyspaceView } from '../../keyspace/shared/view.ts';
import type { TenantUid } from '../../machinery/api/identity.ts';
import { tooManyRequests } from '../../machinery/status/status.ts';
import { type Batch, OutcomeUnknownError, type ProposeResult } from '../../protocol/storage/keyspace.ts';
import { DeadlineExceededError, deadlinesOf, isLate } from '../../protocol/storage/write-deadline.ts';
import { within } from '../../protocol/within.ts';
import { Settlement } from '../../util/settled-elsewhere.ts';
import { noteCommitted, notePolicyRevision, type PolicyBundle, policyFor, withOperations } from './bundle.ts';

const MAX_WRITES = 64;
const MAX_BYTES = 1 << 20;
/** A write that is still queued after this long gets 429. */
const QUEUE_MS = 30_000;
/** A round that takes longer was cancelled with its request. */
const ROUND_MS = 30_000;

export interface PolicyWrite {
  batch: Batch;
  keyspace: KeyspaceView;
  /** Whether the request's decisions hold under a bundle. */
  allowedBy(bundle: PolicyBundle): Promise<boolean>;
}

interface Entry extends PolicyWrite {
  expiresAt: number;
  outcome?: { result: ProposeResult } | { error: unknown };
}

interface Queue {
  entries: Entry[];
  round?: { done: Settlement; entries: Entry[]; endsAt: number };
}

const queues = new Map<TenantUid, Queue>();

export const policyKeepsChanging = (): Error => tooManyRequests('the policy keeps changing, please try again', 1);

/** Resolves with `policyMoved` if the policy in force does not allow the write. Run it under `waitUntil`. */
export const commitPolicyWrite = (tenant: TenantUid, write: PolicyWrite): Promise<ProposeResult> =>
  withDeadlineOf(write.keyspace.records, write.batch, (batch) => commitInTurn(tenant, { ...write, batch }));

async function commitInTurn(tenant: TenantUid, write: PolicyWrite): Promise<ProposeResult> {
  const queue = queues.get(tenant) ?? { entries: [] };
  queues.set(tenant, queue);
  const entry: Entry = { ...write, expiresAt: Date.now() + QUEUE_MS };
  queue.entries.push(entry);
  while (entry.outcome === undefined) {
    queue.round ??= startRound(tenant, queue.entries.slice(0, MAX_WRITES));
    const { round } = queue;
    await within(Math.max(1, round.endsAt - Date.now()), round.done.wait()).catch(() =>
      fail(round.entries, new OutcomeUnknownError('the write may have happened')),
    );
    if (queue.round !== round) continue;
    queue.round = undefined;
    queue.entries = queue.entries.filter(({ outcome }) => outcome === undefined);
    if (queue.entries.length === 0) queues.delete(tenant);
  }
  if ('error' in entry.outcome) throw entry.outcome.error;
  return entry.outcome.result;
}

function startRound(tenant: TenantUid, entries: Entry[]): NonNullable<Queue['round']> {
  const done = new Settlement();
  void runRound(tenant, entries)
    .catch((error: unknown) => fail(entries, error))
    .then(() => done.resolve());
  return { done, entries, endsAt: Date.now() + ROUND_MS };
}

function fail(entries: Entry[], error: unknown): void {
  for (const entry of entries) entry.outcome ??= { error };
}

/** Entries left without an outcome take part in the next round. */
async function runRound(tenant: TenantUid, entries: Entry[]): Promise<void> {
  const bundle = await policyFor(tenant, entries[0]!.keyspace);
  const group = await select(entries, bundle);
  const [first] = group;
  if (first === undefined) return;
  const conditions = group.flatMap(({ batch }) => batch.conditions);
  const operations = group.flatMap(({ batch }) => batch.operations);
  const deadlines = deadlinesOf(group.map(({ batch }) => batch));
  let result: ProposeResult;
  try {
    result = await first.keyspace.records.propose({ conditions, operations, deadlines }, bundle.revision);
  } catch (error) {
    if (!group.some(({ batch }) => isLate(batch))) throw error;
    // The next round leaves out the writes that are late, and takes those that waited for this one.
    if (!(error instanceof DeadlineExceededError)) fail(group, error);
    return;
  }
  if (result.ok) {
    distribute(group, result);
    await noteCommitted(tenant, bundle, operations, result);
  }
  notePolicyRevision(tenant, result.policyRevision);
  if (!('failed' in result)) return;
  if (group.length === 1) first.outcome = { result };
  else await rejectUnmet(group, bundle);
}

const writtenKeys = ({ operations }: Batch): string[] => operations.flatMap((one) => ('key' in one ? one.key : []));
const conditionKeys = ({ conditions }: Batch): string[] => conditions.map(({ key }) => key);
const sizeOf = ({ operations }: Batch): number =>
  operations.reduce((sum, one) => sum + (one.type === 'put' ? one.value.length : 0), 0);

/** The writes that can commit together. Conditions are evaluated before any write, so none may touch an earlier one's keys. */
async function select(entries: Entry[], bundle: PolicyBundle): Promise<Entry[]> {
  const group: Entry[] = [];
  const written = new Set<string>();
  let [bytes, projected] = [0, bundle];
  for (const entry of entries) {
    if (Date.now() > entry.expiresAt) entry.outcome ??= { error: policyKeepsChanging() };
    else if (isLate(entry.batch)) entry.outcome ??= { error: new DeadlineExceededError() };
    else if (!(await entry.allowedBy(bundle)))
      entry.outcome ??= { result: { ok: false, policyMoved: true, policyRevision: bundle.revision } };
    if (entry.outcome !== undefined) continue;
    const { batch } = entry;
    const overlaps = [...conditionKeys(batch), ...writtenKeys(batch)].some((key) => written.has(key));
    const fits = !overlaps && bytes + sizeOf(batch) <= MAX_BYTES;
    if (group.length > 0 && !(fits && (await entry.allowedBy(projected)))) continue;
    group.push(entry);
    bytes += sizeOf(batch);
    for (const key of writtenKeys(batch)) written.add(key);
    if (entry !== entries.at(-1)) projected = await withOperations(projected, batch.operations);
  }
  return group;
}

function distribute(group: Entry[], result: Extract<ProposeResult, { ok: true }>): void {
  let from = 0;
  for (const entry of group) {
    const to = from + entry.batch.operations.length;
    entry.outcome = {
      result: { ...result, revisions: result.revisions.slice(from, to), previous: result.previous.slice(from, to) },
    };
    from = to;
  }
}

/** A proposal reports only its first unmet condition; one read finds them all. */
async function rejectUnmet(group: Entry[], bundle: PolicyBundle): Promise<void> {
  const keys = [...new Set(group.flatMap(({ batch }) => conditionKeys(batch)))];
  const { records, policyRevision } = await group[0]!.keyspace.records.get(keys, { type: 'linearizable' });
  if (policyRevision > bundle.revision) return;
  const byKey = new Map(keys.map((key, i) => [key, records[i]]));
  for (const entry of group) {
    const { conditions } = entry.batch;
    const failed = conditions.find((condition) => !holds(condition, byKey.get(condition.key)));
    if (failed !== undefined)
      entry.outcome = { result: { ok: false, failed, current: byKey.get(failed.key), policyRevision } };
  }
}
