import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type Rig, startRig } from './rig/rig.ts';
import { CORE, grant, named, serviceAccountToken, statusOf } from './rig/support/api.ts';

let rig: Rig;
beforeAll(async () => {
  rig = await startRig({ settings: { controlLoops: 'none' } });
});
afterAll(() => rig?.stop());

const timers = () => Promise.all([1, 2, 3].map(async (id) => (await rig.replicaStatus(id)).pending.timers));

async function idle(): Promise<void> {
  await expect.poll(timers).toEqual([0, 0, 0]);
  await rig.resetCounts();
}

async function expectStillIdle(): Promise<void> {
  // Longer than an election timeout. Asking for a replica's status would itself start its timer.
  await sleep(4_000);
  expect(await rig.trace({ from: /\/main\//, to: /\/main\// })).toEqual([]);
}

it('a grant to anonymous users and its revocation hold at once in another isolate', async () => {
  const read = () => statusOf(rig, `${CORE}/secrets`, { token: null, isolate: 1 });
  expect(await read()).toBe(403);
  const revoke = await grant(rig, 'system:anonymous', 'cluster-admin');
  expect(await read()).toBe(200);
  await revoke();
  expect(await read()).toBe(403);
});

it('a new bootstrap token and its deletion hold at once in another isolate', async () => {
  const read = () => statusOf(rig, '/api', { token: 'abcdef.0123456789abcdef', isolate: 1 });
  const secrets = '/api/v1/namespaces/kube-system/secrets';
  const stringData = {
    'token-id': 'abcdef',
    'token-secret': '0123456789abcdef',
    'usage-bootstrap-authentication': 'true',
  };
  const body = named('bootstrap-token-abcdef', { type: 'bootstrap.kubernetes.io/token', stringData });
  expect(await read()).toBe(401);
  await rig.json(secrets, { method: 'POST', body, isolate: 0 });
  expect(await read()).toBe(200);
  await rig.json(`${secrets}/bootstrap-token-abcdef`, { method: 'DELETE', isolate: 0 });
  expect(await read()).toBe(401);
});

it('neither a revoked token that is retried nor a scrape wakes the replicas', async () => {
  const token = await serviceAccountToken(rig, 'gone');
  await rig.json(`${CORE}/serviceaccounts/gone`, { method: 'DELETE', isolate: 0 });
  expect(await statusOf(rig, CORE, { token, isolate: 1 })).toBe(401);
  const scraper = { token: await serviceAccountToken(rig, 'scraper'), isolate: 1 };
  await grant(rig, 'system:serviceaccount:default:scraper', 'system:monitoring');
  await idle();
  expect(await statusOf(rig, CORE, { token, isolate: 1 })).toBe(401);
  expect(await statusOf(rig, '/metrics', { token, isolate: 1 })).toBe(401);
  expect(await (await rig.fetch('/metrics', scraper)).text()).toContain('objects{resource="namespaces"} 4\n');
  await expectStillIdle();
  await rig.json(`${CORE}/serviceaccounts/scraper`, { method: 'DELETE', isolate: 0 });
  expect(await statusOf(rig, '/metrics', scraper)).toBe(401);
});

it('unauthenticated traffic to a cold isolate leaves evicted replicas idle and is rate-limited', async () => {
  const round = async (i: number) => {
    const get = (path: string, token: string | null = null) => statusOf(rig, path, { token, isolate: 2 });
    const guess = `${100_000 + i}.0123456789abcdef`;
    const requests = [
      get('/version'),
      get('/readyz'),
      get('/apis'),
      get(`/x${i}`),
      get(CORE),
      get(CORE, `t${i}`),
      get(CORE, guess),
    ];
    expect(await Promise.all(requests)).toEqual([200, 200, 403, 403, 403, 401, 401]);
  };
  await idle();
  await rig.restart();
  await rig.resetCounts();
  const started = Date.now();
  for (let i = 0; i < 40; i++) await round(i);
  const billed = await rig.trace({ from: 'worker-2', kind: /^(rpc|fetch|upgrade)$/ });
  // The policy load and three bursts of 5; then per 10 s three checks, one refresh and five calls of the health probe.
  expect(billed.length).toBeLessThanOrEqual(16 + 9 * Math.ceil((Date.now() - started) / 10_000));
  await expectStillIdle();
});
