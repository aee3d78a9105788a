/** Optimistic concurrency for updates and deletes: decide on a record that may be stale, and commit if it is still current. */
import { conflict } from '../../machinery/status/status.ts';
import type { StoredRecord } from '../../protocol/storage/keyspace.ts';
import { decideWrite, Retry } from '../policy/decide-write.ts';
import { OPTIMISTIC_LOCK, type Scope, subject } from '../resources/scope.ts';

/** What an attempt starts from. `confirmed`: the leader has said during this request that the record is current. */
export interface Basis {
  record: StoredRecord | undefined;
  confirmed: boolean;
}

/** The result of an attempt whose record has changed. The function gives the basis of the next. */
export interface Outdated {
  retry: () => Promise<Basis> | Basis;
}

export const retryWith = (record: StoredRecord | undefined): Outdated => ({
  retry: (): Basis => ({ record, confirmed: true }),
});

interface Options {
  /** The first attempt's record. */
  record: StoredRecord | undefined;
  /** Reads the current record, before a rejection that rests on an unconfirmed one. */
  confirm: () => Promise<StoredRecord | undefined>;
  /** Other writes of the request run at the same time. They share its reads and warnings, so this one resets neither. */
  isConcurrent?: boolean;
}

/** Throws 409 if the record keeps changing. */
export function decideOnRecord<T extends object>(
  scope: Scope,
  { record, confirm, isConcurrent = false }: Options,
  attempt: (basis: Basis) => Promise<T | Outdated>,
): Promise<T> {
  let basis: Basis = { record, confirmed: false };
  let outdated: Outdated | undefined;
  const retry = (next: Outdated): Retry => {
    outdated = next;
    return new Retry('recordChanged', () => conflict(subject(scope), scope.name, OPTIMISTIC_LOCK));
  };
  const recheck = async (): Promise<Retry | undefined> => {
    if (basis.confirmed || outdated !== undefined) return undefined;
    const current = await confirm();
    return current?.modRevision === basis.record?.modRevision ? undefined : retry(retryWith(current));
  };
  const once = async (): Promise<T> => {
    if (outdated !== undefined) [basis, outdated] = [await outdated.retry(), undefined];
    const outcome = await attempt(basis);
    if ('retry' in outcome) throw retry(outcome);
    return outcome;
  };
  const { policy, warnings } = scope.ctx;
  return decideWrite({ policy, warnings: isConcurrent ? [] : warnings }, once, { nearby: !isConcurrent, recheck });
}
