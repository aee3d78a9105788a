/** Rows per write with default history and event lifetime, which take hours to settle: one replica on a simulated clock. */

import { firstRow } from '../../durable-objects/replica/sql/sql.ts';
import type { Condition } from '../../src/protocol/storage/keyspace.ts';
import { alignedLifetime } from '../../src/protocol/storage/lifetime.ts';
import { MemoryBudget } from '../../src/util/memory-budget.ts';
import type { Workload } from '../edge/rig/support/steady-load.ts';
import { Group } from '../support/replica-group.ts';
import { seededRandom } from '../support/seeded-random.ts';

const HOUR = 3_600;
const BYTES = { lease: 600, pod: 2_000, event: 700 };

const STEP_MS = 10;

export interface SimulatedOptions {
  /** Of the warm-up, and of the measurement. */
  seconds?: number;
}

/** Each client writes at its own random times. */
export async function simulatedRowsPerWrite(
  { controllers, nodes, pods }: Omit<Workload, 'watches'>,
  { seconds = 2 * HOUR }: SimulatedOptions = {},
): Promise<number> {
  const group = new Group([1], { memory: new MemoryBudget(48 << 20) });
  const leader = await group.elect();
  const random = seededRandom(1);
  /** By step. */
  const due = new Map<number, (() => void)[]>();
  let [step, writes, events] = [0, 0, 0];
  const put = async (name: string, bytes: number, ttlSeconds = 0): Promise<void> => {
    const key = `/registry/${name}`;
    const revision = leader.state.get(key)?.revision;
    const condition: Condition = revision ? { type: 'revision', key, revision } : { type: 'absent', key };
    const { type } = await leader.propose(group.proposal(key, bytes, ttlSeconds, [condition]), 0);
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
    every(60_000, () => put(`pods/${i}`, BYTES.pod));
    every(60_000, () => put(`events/${events++}`, BYTES.event, alignedLifetime(HOUR, group.now)));
  }
  const run = async (): Promise<void> => {
    for (const end = step + (seconds * 1000) / STEP_MS; step < end; step++) {
      for (const act of due.get(step) ?? []) act();
      if (due.delete(step) || (group.member(1).timer ?? Infinity) <= group.now) await group.pass(0);
      group.now += STEP_MS;
    }
  };
  const rows = (): number => Number(firstRow(group.member(1).sql, 'SELECT total_changes()')![0]);
  await run();
  const before = { rows: rows(), writes };
  await run();
  return (rows() - before.rows) / (writes - before.writes);
}
