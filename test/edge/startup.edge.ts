// Start-up CPU time is measured by test/bench/startup.ts. This counts its cause: what an isolate has evaluated.
import { expect, it, onTestFinished } from 'vitest';
import { startRig } from './rig.ts';

const MIB = 1 << 20;

it('an isolate loads the API server at its first request, not at start-up', async () => {
  const rig = await startRig({ isolates: 1, bindings: {} });
  onTestFinished(() => rig.stop());
  const before = await rig.memory();
  await (await rig.fetch('/healthz')).text();
  const after = await rig.memory();
  expect(after['worker-0']! - before['worker-0']!).toBeGreaterThan(3 * MIB);
});
