import { expect, test } from 'vitest';
import { IDLE_CLUSTER, measureCost } from './rig/support/steady-load.ts';

// Default history takes minutes to reach its steady state: test/unit/durable-objects/replica/cost.scenario.ts covers it on a simulated clock.
test('an idle cluster writes at most 1.3 rows per replica and renewal, and is billed at most 200 requests a minute', async () => {
  // Dials and reports come in clusters, so a short measurement varies more.
  const cost = await measureCost(IDLE_CLUSTER, { replicas: 3, historySeconds: 20, seconds: 100 });
  const rows = cost.rowsWritten / cost.writes / 3;
  expect(rows, 'a log entry').toBeGreaterThan(1);
  expect(rows).toBeLessThanOrEqual(1.3);
  expect(cost.billedRequests).toBeLessThanOrEqual(200);
}, 300_000);
