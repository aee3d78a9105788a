import { expect, test } from 'vitest';
import { IDLE_BUILT_IN, IDLE_CLUSTER, measureCost } from './rig/support/steady-load.ts';

// Default history takes minutes to reach its steady state: test/unit/durable-objects/replica/cost.scenario.ts covers it on a simulated clock.
test('an idle cluster writes at most 1.3 rows per replica and renewal, and its objects are mostly asleep', async () => {
  // Dials and reports come in clusters, so a short measurement varies more.
  const cost = await measureCost(IDLE_CLUSTER, { replicas: 3, historySeconds: 20, seconds: 100 });
  const rows = cost.rowsWritten / cost.writes / 3;
  expect(rows, 'a log entry').toBeGreaterThan(1);
  expect(rows).toBeLessThanOrEqual(1.3);
  // A socket would save requests, but keep its ends awake. A second costs as much as eleven requests.
  expect(cost.billedRequests + 11 * cost.activeSeconds).toBeLessThanOrEqual(700);
}, 300_000);

test('with three nodes and the built-in controllers, no object is awake for more than 15% of the time', async () => {
  const { ofReplicas, objects, minutes } = await measureCost(IDLE_BUILT_IN, {
    replicas: 3,
    historySeconds: 20,
    seconds: 50,
  });
  expect(ofReplicas.activeSeconds / 3 / 60).toBeLessThanOrEqual(0.15);
  const awake = (name: string): number => objects[name]!.activeMs / minutes / 60_000;
  expect(awake('default'), 'ControlLoops').toBeLessThanOrEqual(0.15);
  expect(awake('default/telemetry')).toBeLessThanOrEqual(0.02);
}, 300_000);
