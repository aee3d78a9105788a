/** The console and the client on a Worker without a cluster. */
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { buildBundle } from './rig/bundle.ts';
import { type Rig, startRig } from './rig/rig.ts';

const PATHS = ['/console/', '/console/?query', '/client/gunwale.cjs', '/client/gunwale.cjs.sha256'];

let rig: Rig;

beforeAll(async () => {
  rig = await startRig({ isolates: 1, ingressDomain: 'ingress.localhost', bindings: {} });
});
afterAll(() => rig?.stop());

async function responses(from: Rig): Promise<object[]> {
  const etag = (await from.fetch('/console/', { method: 'HEAD' })).headers.get('etag')!;
  const variants = [{}, { method: 'HEAD' }, { method: 'POST' }, { headers: { 'if-none-match': etag } }];
  const requests = PATHS.flatMap((path) => variants.map((options) => from.fetch(path, options)));
  return Promise.all(
    (await Promise.all(requests)).map(async (response) => ({
      status: response.status,
      headers: { ...Object.fromEntries(response.headers), date: '' },
      length: (await response.bytes()).length,
    })),
  );
}

test('the Worker responds as Cloudflare does with a wrangler.toml that has no binding', async () => {
  const bundle = await buildBundle();
  const rules = ['/*', '!/console/', '!/client/gunwale.cjs', '!/client/gunwale.cjs.sha256'];
  const assets = { directory: bundle.assets!.directory, run_worker_first: rules };
  const older = await startRig({ isolates: 1, versions: { older: { ...bundle, assets } }, bindings: {} });
  onTestFinished(() => older.stop());
  const served = await responses(rig);
  expect(served.slice(0, 4)).toMatchObject([
    { status: 200, headers: { 'content-security-policy': expect.stringContaining("default-src 'none'") } },
    { status: 200, length: 0 },
    { status: 405 },
    { status: 304 },
  ]);
  expect(served).toEqual(await responses(older));
  expect(await older.usage()).toMatchObject({ workerRequests: 0 });
});

test.each([
  ...PATHS.map((path) => [path, 'app.ingress.localhost']),
  ['/console/', 'App.Ingress.Localhost.'],
  ['/console/index.html', 'localhost'],
  ['/clusters/team/console/', 'localhost'],
])('%s on %s is no asset', async (path, host) => {
  const response = await rig.fetch(path, { host });
  expect([response.ok, response.headers.get('etag')]).toEqual([false, null]);
  await response.body?.cancel();
});
