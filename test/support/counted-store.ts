import type { ListQuery } from '../../durable-objects/keyspace/list.ts';
import { StateMachine } from '../../durable-objects/keyspace/state.ts';
import { firstRow, type Sql } from '../../durable-objects/replica/sql/sql.ts';
import { SqlStorage } from '../../durable-objects/replica/sql/storage.ts';
import { encodeCompact, encodeEntry, encodeProposal, KIND, proposalId } from '../../src/protocol/storage/commands.ts';
import { type Operation, PLAIN_META, type RecordMeta, type Selector } from '../../src/protocol/storage/keyspace.ts';
import { decodeRecord } from '../../src/protocol/storage/records.ts';
import type { MemoryBudget } from '../../src/util/memory-budget.ts';
import { memorySql, transactionSync } from './sqlite.ts';
import { wholePage } from './whole-page.ts';

export const PODS = '/registry/pods/';

export const times = <T>(length: number, make: (i: number) => T): T[] => Array.from({ length }, (_, i) => make(i));

export function put(key: string, meta: Partial<RecordMeta> = {}, size = 8): Operation {
  return { type: 'put', key, value: new Uint8Array(size), meta: { ...PLAIN_META, ...meta } };
}

export function byLabels(labels: Record<string, string[]>, op: 'in' | 'notIn' = 'in'): Selector {
  return { labels: Object.entries(labels).map(([key, values]) => ({ op, key, values })), fields: [] };
}

export const byNode = (node: string): Selector => ({
  labels: [],
  fields: [{ op: 'in', key: 'spec.nodeName', values: [node] }],
});

/** Rows that queries returned, bytes that they returned from versions, and rows written to the label index. */
const NO_COUNTS = { rows: 0, recordBytes: 0, indexWrites: 0 };

/** A state machine over SQLite that counts what its statements cost. */
export class CountedStore {
  readonly sql: Sql;
  state!: StateMachine;
  storage!: SqlStorage;
  counts = { ...NO_COUNTS };

  constructor(sql = memorySql()) {
    this.sql = sql;
    this.#open();
  }

  /** Flushes and drops all memory, as hibernation does. */
  wake(budget?: MemoryBudget): this {
    this.state.flush();
    this.#open(budget);
    return this;
  }

  write(operations: Operation[]): this {
    const id = proposalId(0, new Uint8Array(Float64Array.of(this.state.scalars.applied).buffer));
    return this.#apply(KIND.batch, encodeProposal(id, { conditions: [], operations }, undefined));
  }

  compact(): this {
    return this.#apply(KIND.compact, encodeCompact(this.state.scalars.revision, 0));
  }

  /** All pages at one revision, as `key@revision`. `between` runs after every step and page. */
  list(query: Partial<ListQuery>, between?: () => void): string[] {
    const fixed = { prefix: PODS, revision: this.state.scalars.revision, ...query };
    const found: string[] = [];
    for (let after: string | undefined; ;) {
      const page = wholePage(this.state, { ...fixed, after }, between);
      for (const { key, modRevision } of page.records.map(decodeRecord)) found.push(`${key}@${modRevision}`);
      between?.();
      if (!page.more) return found;
      after = page.lastKey;
    }
  }

  #apply(kind: number, payload: Uint8Array): this {
    this.state.apply(this.state.scalars.applied + 1, encodeEntry(kind, 0, payload));
    this.state.takeFresh();
    return this;
  }

  #open(budget?: MemoryBudget): void {
    this.storage = new SqlStorage({ exec: (...statement) => this.#exec(...statement) });
    this.state = new StateMachine(this.storage, undefined, (write) => transactionSync(this.sql, write), budget);
    this.counts = { ...NO_COUNTS };
  }

  #exec(...[query, ...bindings]: Parameters<Sql['exec']>): ReturnType<Sql['exec']> {
    const rows = [...this.sql.exec(query, ...bindings).raw()];
    this.counts.rows += rows.length;
    if (/^(INSERT|DELETE).* postings/.test(query))
      this.counts.indexWrites += Number(firstRow(this.sql, 'SELECT changes()')?.[0]);
    if (query.includes(' versions'))
      for (const cell of rows.flat()) if (cell instanceof Uint8Array) this.counts.recordBytes += cell.length;
    return { raw: () => rows };
  }
}
