// Start-up CPU time is measured by test/bench/startup.ts. This counts its cause: what an isolate has evaluated.

import { expect, it, onTestFinished } from 'vitest';
import { buildBundle } from './rig/bundle.ts';
import { startRig } from './rig/rig.ts';

const MIB = 1 << 20;

it('an isolate loads the API server at its first request, not at start-up', async () => {
  const rig = await startRig({ isolates: 1, bindings: {} });
  onTestFinished(() => rig.stop());
  const before = await rig.memory();
  await (await rig.fetch('/healthz')).text();
  const after = await rig.memory();
  expect(after['worker-0']! - before['worker-0']!).toBeGreaterThan(3 * MIB);
});

it('the script is ASCII: one wider character makes V8 hold all of it at two bytes per character', async () => {
  const { main, modules } = await buildBundle();
  const script = Buffer.from(modules.find(({ name }) => name === main)!.contents).toString();
  const wide = [...script.matchAll(/\P{ASCII}/gu)].map(({ index }) => script.slice(index - 30, index + 10));
  expect(wide).toEqual([]);
});
