/** Upgrades of each release that had `deploy`, on an account without a workers.dev subdomain, while Cloudflare defers code updates. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { generateRootKey } from '../../src/apiserver/tenants/root-key.ts';
import { CODE_VERSION_PATH, type CodeVersionReport } from '../../src/protocol/code-version.ts';
import { gunwale, outputOf, type Running } from '../e2e/cli/run.ts';
import { MockCloudflare } from '../support/cloudflare/api.ts';
import { CUSTOM_HOST, openZone, type Zone } from '../support/cloudflare/zone.ts';
import { RELEASE_0_1_0, RELEASE_0_2_0, RELEASE_0_3_0, RELEASE_0_4_0, releaseFolder } from '../support/release.ts';
import { buildBundle } from './rig/bundle.ts';
import { type Rig, startRig } from './rig/rig.ts';

describe.each([
  ['0.1.0', RELEASE_0_1_0],
  ['0.2.0', RELEASE_0_2_0],
  ['0.3.0', RELEASE_0_3_0],
  ['0.4.0', RELEASE_0_4_0],
])('release %s', (_, commit) => {
  const folder = mkdtempSync(join(tmpdir(), 'gunwale-'));
  const cloudflare = new MockCloudflare();
  let rig: Rig;
  let zone: Zone;
  let env: NodeJS.ProcessEnv;

  const run = (args: string[], more: NodeJS.ProcessEnv = {}): Running => gunwale(args, folder, { ...env, ...more });
  const report = (): Promise<CodeVersionReport> => rig.json(CODE_VERSION_PATH, { token: null });

  beforeAll(async () => {
    const versions = { released: await buildBundle(releaseFolder(commit)) };
    rig = await startRig({ versions, isolates: 1, rtt: 0 });
    const bindings = Object.entries(rig.bindings).map(([name, text]) => ({ name, type: 'secret_text', text }));
    bindings.find(({ name }) => name === 'GUNWALE_PLACEMENT')!.type = 'plain_text';
    Object.assign(cloudflare, { rig, bindings, subdomain: undefined });
    zone = await openZone(join(folder, 'zone'), () => rig);
    env = { ...zone.env, ...(await cloudflare.listen()), CI: 'true', GUNWALE_ROOT_KEY: rig.rootKey };
  });

  afterAll(async () => {
    zone.close();
    await cloudflare.close();
    rmSync(folder, { recursive: true, force: true });
  });

  test('without a subdomain or another address, nothing is uploaded', async () => {
    const { code, stderr } = await run(['deploy']).ended;
    expect([code, cloudflare.uploads]).toEqual([1, []]);
    expect(stderr).toMatch(/no workers.dev subdomain.*--domain/);
  });

  test('deploy is not ready while the replicas run the release', async () => {
    cloudflare.forcedStrategy = { mode: 'deferred', max_delay: 300 };
    // Keeps the replicas in memory.
    const traffic = setInterval(() => void rig.fetch('/api/v1/namespaces').catch(() => undefined), 500);
    try {
      const failed = await run(['deploy', `--domain=${CUSTOM_HOST}`, '--timeout=3s']).ended;
      expect([failed.code, failed.stdout]).toEqual([1, '']);
      expect(failed.stderr).toMatch(/is not ready \(3 of 3 replicas still run an earlier version/);
      const running = run(['deploy']);
      expect(await running.printed('replicas still run an earlier version')).not.toContain('Ready');
      await rig.finishCodeUpdate();
      expect(await outputOf(running)).toContain(`Ready on https://${CUSTOM_HOST}`);
    } finally {
      clearInterval(traffic);
    }
    // The deploy has founded `system`, whose replicas count too. The route repeats a report for a second.
    await expect.poll(report).toEqual({
      codeVersion: cloudflare.version,
      replicas: { current: 6, outdated: 0, unreachable: 0 },
    });
  });

  test('a rotation in CI needs its new key, resets the objects at each step and keeps workers.dev off', async () => {
    Object.assign(cloudflare, { forcedStrategy: undefined, subdomain: 'mock' });
    const [rotate, uploads, newKey] = [
      ['root-key', 'rotate', '--overlap=1s'],
      cloudflare.uploads.length,
      generateRootKey(),
    ];
    expect((await run(rotate).ended).stderr).toContain('GUNWALE_NEW_ROOT_KEY');
    expect(cloudflare.uploads).toHaveLength(uploads);
    await outputOf(run(rotate, { GUNWALE_NEW_ROOT_KEY: newKey }));
    expect(cloudflare.values.GUNWALE_ROOT_KEY).toBe(newKey);
    expect(readFileSync(join(folder, '.gunwale/cloudflare/root.key'), 'utf8').trim()).toBe(newKey);
    expect(cloudflare.strategies.slice(uploads)).toEqual(Array(3).fill({ mode: 'immediate' }));
    expect([cloudflare.workersDev, cloudflare.previewUrls]).toEqual([false, false]);
    expect((await report()).replicas).toEqual({ current: 6, outdated: 0, unreachable: 0 });
  });
});
