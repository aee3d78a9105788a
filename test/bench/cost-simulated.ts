/** Rows per write with default history and event lifetime, which take hours to settle: one replica on a simulated clock. */

import { setFlagsFromString } from 'node:v8';
import { firstRow, type Sql } from '../../durable-objects/replica/sql/sql.ts';
import type { Condition } from '../../src/protocol/storage/keyspace.ts';
import { alignedLifetime } from '../../src/protocol/storage/lifetime.ts';
import { MemoryBudget } from '../../src/util/memory-budget.ts';
import type { Workload } from '../edge/rig/support/steady-load.ts';
import { Group } from '../support/replica-group.ts';
import { seededRandom } from '../support/seeded-random.ts';
import { NO_FAST_API_CALLS } from '../support/v8-flags.ts';

setFlagsFromString(NO_FAST_API_CALLS);

const HOUR = 3_600;
const BYTES = { lease: 600, pod: 2_000, event: 700 };

const STEP_MS = 10;

export interface SimulatedOptions {
  /** Of the warm-up, and of the measurement. */
  seconds?: number;
}

const CHANGED_TABLE = /^(?:INSERT|UPDATE|DELETE)(?: OR \w+)?(?: INTO| FROM)? (\w+)/;

/** Counts the rows that each table writes from now on. No table has a separate index that these writes reach. */
function countRows(sql: Sql): Map<string, number> {
  const rows = new Map<string, number>();
  const plain: Sql = { exec: sql.exec.bind(sql) };
  const total = (): number => Number(firstRow(plain, 'SELECT total_changes()')![0]);
  let counted = total();
  sql.exec = (query, ...bindings) => {
    const result = plain.exec(query, ...bindings);
    const table = CHANGED_TABLE.exec(query)?.[1];
    if (table === undefined) return result;
    const before = counted;
    counted = total();
    if (counted > before) rows.set(table, (rows.get(table) ?? 0) + counted - before);
    return result;
  };
  return rows;
}

export async function simulatedRowsPerWrite(
  workload: Omit<Workload, 'watches'>,
  options?: SimulatedOptions,
): Promise<number> {
  const byTable = await simulatedRowsByTable(workload, options);
  return Object.values(byTable).reduce((sum, rows) => sum + rows, 0);
}

/** Rows per write, largest first. Each client writes at its own random times. */
export async function simulatedRowsByTable(
  { controllers, nodes, pods }: Omit<Workload, 'watches'>,
  { seconds = 2 * HOUR }: SimulatedOptions = {},
): Promise<Record<string, number>> {
  const group = new Group([1], { memory: new MemoryBudget(48 << 20) });
  const leader = await group.elect();
  const random = seededRandom(1);
  /** By step. */
  const due = new Map<number, (() => void)[]>();
  let [step, writes, events] = [0, 0, 0];
  const put = async (name: string, bytes: number, ttlSeconds = 0, fields = {}): Promise<void> => {
    const key = `/registry/${name}`;
    const revision = leader.state.get(key)?.revision;
    const condition: Condition = revision ? { type: 'revision', key, revision } : { type: 'absent', key };
    const { type } = await leader.propose(group.proposal(key, bytes, ttlSeconds, [condition], { fields }), 0);
    if (type !== 'done') throw new Error(`The write of ${key} ended as ${type}.`);
    writes++;
  };
  const every = (ms: number, act: () => Promise<void>, share = random()): void => {
    const at = step + Math.ceil((share * ms) / STEP_MS);
    const run = (): void => {
      every(ms, act, 0.98 + 0.04 * random());
      void act();
    };
    due.set(at, [...(due.get(at) ?? []), run]);
  };
  for (let i = 0; i < controllers; i++) every(2_000, () => put(`leases/controller-${i}`, BYTES.lease));
  for (let i = 0; i < nodes; i++) every(10_000, () => put(`leases/node-${i}`, BYTES.lease));
  for (let i = 0; i < pods; i++) {
    every(60_000, () => put(`pods/${i}`, BYTES.pod, 0, { 'spec.nodeName': `node-${i % nodes}` }));
    every(60_000, () => put(`events/${events++}`, BYTES.event, alignedLifetime(HOUR, group.now)));
  }
  const run = async (): Promise<void> => {
    for (const end = step + (seconds * 1000) / STEP_MS; step < end; step++) {
      for (const act of due.get(step) ?? []) act();
      if (due.delete(step) || (group.member(1).timer ?? Infinity) <= group.now) await group.pass(0);
      group.now += STEP_MS;
    }
  };
  await run();
  const [rows, before] = [countRows(group.member(1).sql), writes];
  await run();
  const largestFirst = [...rows].sort(([, a], [, b]) => b - a);
  return Object.fromEntries(largestFirst.map(([table, count]) => [table, count / (writes - before)]));
}
