import type { UsageTotals } from '../../src/protocol/services/activity.ts';
import {
  type LedgerEntry,
  type LedgerPage,
  type LedgerQuery,
  monthOf,
  monthStart,
  RETAINED_MONTHS,
  type Reading,
} from '../../src/protocol/services/usage.ts';
import { type Account, addTotals, advance, NO_USAGE, newAccount, storageSince } from './account.ts';

const OPEN = 'open/';
const CLOSED = 'closed/';
const ENTRIES = 'month/';
/** The month in which every open account was last charged. */
const CHARGED = 'charged';
const PAGE_ENTRIES = 1_000;
/** More than a deleted cluster can have, so that removal keeps up. */
const PRUNED_AT_ONCE = 2 * RETAINED_MONTHS;

type Store = Pick<SyncKvStorage, 'get' | 'put' | 'delete' | 'list'>;

/** Quoted, so that no owner's prefix starts with another's. */
const entryPrefix = (month: string, owner?: string): string =>
  `${ENTRIES}${month}/${owner === undefined ? '' : JSON.stringify(owner)}`;

const entryKey = (month: string, { uid, identity }: Account): string => entryPrefix(month, identity?.owner ?? '') + uid;

/**
 * The usage of all clusters: an account for each, and an entry for each month, owner and cluster. It sets no alarm: an
 * idle cluster's storage is charged when its account is next used or read.
 */
export class Ledger {
  readonly #store: Store;

  constructor(store: Store) {
    this.#store = store;
  }

  async fetch(request: Request): Promise<Response> {
    const { pathname } = new URL(request.url);
    if (pathname === '/v1/record') return Response.json(this.record(await request.json(), Date.now()));
    if (pathname === '/v1/query') return Response.json(this.query(await request.json(), Date.now()));
    return new Response(`unknown operation ${pathname}`, { status: 404 });
  }

  /** Returns whether the account has a footprint. A reading with nothing new writes nothing. */
  record(reading: Reading, now: number): boolean {
    const { uid, identity, deleted } = reading;
    const stored = this.#store.get<Account>(OPEN + uid) ?? this.#store.get<Account>(CLOSED + uid);
    const account = structuredClone(stored) ?? newAccount(uid, now);
    const storage = storageSince(account, now);
    const growth = advance(account, reading, now);
    const isOpen = account.deletedAt === undefined;
    const renames = isOpen && identity !== undefined && identity.owner !== account.identity?.owner;
    if (renames || (isOpen && deleted) || stored === undefined || !isSame(stored, account)) {
      if (renames && account.identity === undefined) this.#name(account, identity, now);
      if (isOpen && deleted) account.deletedAt = new Date(now).toISOString();
      // A deleted cluster's last requests arrive late.
      const month = monthOf(isOpen ? now : Date.parse(account.deletedAt!));
      this.#charge(account, storage.set(month, addTotals({ ...NO_USAGE, ...storage.get(month) }, growth)), now);
      if (renames && account.identity !== identity) this.#charge({ ...account, identity }, new Map([[month, {}]]), now);
      if (isOpen && deleted) this.#store.delete(OPEN + uid);
      if (stored === undefined) this.#prune(now);
    }
    return account.footprint !== undefined;
  }

  query({ month, owner, after }: LedgerQuery, now: number): LedgerPage {
    this.#startMonth(now);
    const prefix = entryPrefix(month, owner);
    const rows = [
      ...this.#store.list<LedgerEntry>({ prefix, startAfter: prefix + (after ?? ''), limit: PAGE_ENTRIES }),
    ];
    const entries = rows.map(([key, entry]) => {
      const account = month === monthOf(now) ? this.#store.get<Account>(OPEN + entry.uid) : undefined;
      const storage = account && entryKey(month, account) === key ? storageSince(account, now).get(month) : undefined;
      return { ...entry, totals: addTotals(entry.totals, storage ?? {}) };
    });
    return { entries, after: rows.length < PAGE_ENTRIES ? undefined : rows.at(-1)![0].slice(prefix.length) };
  }

  /** Adds to the account's entries, and stores it. */
  #charge(account: Account, months: Map<string, Partial<UsageTotals>>, now: number): void {
    const { uid, identity = { name: uid, owner: '', createdAt: '' }, deletedAt } = account;
    for (const [month, amounts] of months) {
      const key = entryKey(month, account);
      const totals = addTotals(this.#store.get<LedgerEntry>(key)?.totals ?? NO_USAGE, amounts);
      const ended = deletedAt?.startsWith(month) && { deletedAt };
      this.#store.put(key, { uid, ...identity, ...ended, totals } satisfies LedgerEntry);
    }
    account.chargedAt = Math.max(account.chargedAt, now);
    this.#store.put((deletedAt === undefined ? OPEN : CLOSED) + uid, account);
  }

  /** What was counted before the owner was known becomes theirs. */
  #name(account: Account, identity: Account['identity'], now: number): void {
    for (let age = 0; age < RETAINED_MONTHS; age++) {
      const month = monthOf(monthStart(now, -age));
      const entry = this.#store.get<LedgerEntry>(entryKey(month, account));
      if (entry === undefined) continue;
      this.#store.delete(entryKey(month, account));
      this.#store.put(entryKey(month, { ...account, identity }), { ...entry, ...identity });
    }
    account.identity = identity;
  }

  /** Completes the earlier months, and gives idle clusters an entry in this one. */
  #startMonth(now: number): void {
    const month = monthOf(now);
    if (this.#store.get(CHARGED) === month) return;
    for (let startAfter: string | undefined = OPEN; startAfter !== undefined;) {
      const rows: [string, Account][] = [
        ...this.#store.list<Account>({ prefix: OPEN, startAfter, limit: PAGE_ENTRIES }),
      ];
      for (const [, account] of rows)
        if (account.chargedAt < monthStart(now))
          this.#charge(account, new Map([[month, {}], ...storageSince(account, now)]), now);
      startAfter = rows.at(-1)?.[0];
    }
    this.#store.put(CHARGED, month);
    this.#prune(now, PAGE_ENTRIES);
  }

  #prune(now: number, limit: number = PRUNED_AT_ONCE): void {
    const end = entryPrefix(monthOf(monthStart(now, 1 - RETAINED_MONTHS)));
    for (const [key, { uid, deletedAt }] of [...this.#store.list<LedgerEntry>({ start: ENTRIES, end, limit })]) {
      this.#store.delete(key);
      if (deletedAt !== undefined) this.#store.delete(CLOSED + uid);
    }
  }
}

function isSame(a: Account, b: Account): boolean {
  const counters = ({ traffic, laterTraffic, footprint, snapshotBytes, transferIds }: Account): string =>
    JSON.stringify([traffic, laterTraffic, { ...footprint, at: 0 }, snapshotBytes, transferIds]);
  return counters(a) === counters(b);
}
