/** Rows per write with default history and event lifetime, which take hours to settle: one replica on a simulated clock. */
import { firstRow } from '../../durable-objects/replica/sql.ts';
import { MemoryBudget } from '../../src/util/memory-budget.ts';
import type { Workload } from '../edge/steady-load.ts';
import { Group } from '../support/replica-group.ts';

const HOUR = 3_600;
const BYTES = { lease: 600, pod: 2_000, event: 700 };

export async function simulatedRowsPerWrite({ controllers, nodes, pods }: Workload): Promise<number> {
  const group = new Group([1], { memory: new MemoryBudget(48 << 20) });
  const leader = await group.elect();
  let writes = 0;
  const put = async (key: string, bytes: number, ttlSeconds = 0): Promise<void> => {
    await leader.propose(group.proposal(`/registry/${key}`, bytes, ttlSeconds), 0);
    writes++;
  };
  const run = async (seconds: number): Promise<void> => {
    for (let second = 0; second < seconds; second++) {
      for (let i = second % 2; i < controllers; i += 2) await put(`leases/controller-${i}`, BYTES.lease);
      for (let i = second % 10; i < nodes; i += 10) await put(`leases/node-${i}`, BYTES.lease);
      for (let i = second % 60; i < pods; i += 60) {
        await put(`pods/${i}`, BYTES.pod);
        await put(`events/${writes}`, BYTES.event, HOUR);
      }
      for (let i = 0; i < 4; i++) await group.pass(250);
    }
  };
  const rows = (): number => Number(firstRow(group.member(1).sql, 'SELECT total_changes()')![0]);
  await run(2 * HOUR);
  const before = { rows: rows(), writes };
  await run(2 * HOUR);
  return (rows() - before.rows) / (writes - before.writes);
}
