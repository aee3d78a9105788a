/** Runs `probe-worker.ts` on the rig. */
import { join } from 'node:path';
import { build } from 'esbuild';
import { expect } from 'vitest';
import { type Bundle, buildBundle } from '../bundle.ts';
import type { Actions } from '../probe-worker.ts';
import type { Rig } from '../rig.ts';

/** Longer than a test may take: what waits this long fails by timeout. */
export const FOREVER_MS = 3_600_000;

export async function probeBundle(version: string, changes: Partial<Bundle> = {}): Promise<Bundle> {
  const { outputFiles } = await build({
    entryPoints: [join(import.meta.dirname, '../probe-worker.ts')],
    define: { VERSION: JSON.stringify(version) },
    write: false,
  });
  const modules = [{ name: 'probe.js', type: 'ESModule' as const, contents: outputFiles[0]!.text }];
  const own = { main: 'probe.js', modules, durableObjects: { PROBE: 'Probe' }, vars: {}, versionMetadata: undefined };
  const bundle = await buildBundle();
  const assets = { directory: bundle.assets!.directory, run_worker_first: ['/*', '!/console/', '!/client/*'] };
  return { ...bundle, ...own, assets, ...changes };
}

/** Runs an action of the probe in `worker-0`, which is in wnam. */
export const proberOf =
  (rig: () => Rig) =>
  <K extends keyof Actions>(action: K, ...body: Parameters<Actions[K]>) =>
    rig().json<Awaited<ReturnType<Actions[K]>>>(`/${action}`, { body, isolate: 0 });

export const failure = (text: string) => ({ error: expect.stringContaining(text) });
