/** A client can hold its body back until its credential has expired. */
import { afterEach, beforeAll, expect, test, vi } from 'vitest';
import { CLUSTERS, Management } from '../../management/lifecycle/support.ts';

let m: Management;

beforeAll(async () => {
  m = await Management.start();
  await m.create('prod');
});

afterEach(() => void vi.useRealTimers());

/** The status of a POST to `system` that begins 10 s before its credential expires, and whose body takes `delayMs`. */
async function statusOf(path: string, content: object, delayMs: number): Promise<number> {
  const identity = { groups: ['system:masters'], user: 'ann', expirationSeconds: 600 };
  const { token, expiresAt } = (await m.call('POST', `${CLUSTERS}/system/kubeconfig`, identity)).body;
  vi.setSystemTime(Date.parse(expiresAt) - 10_000);
  const pull = (controller: ReadableStreamDefaultController): void => {
    vi.setSystemTime(Date.now() + delayMs);
    controller.enqueue(new TextEncoder().encode(JSON.stringify(content)));
    controller.close();
  };
  const body = new ReadableStream({ pull }, { highWaterMark: 0 });
  const init = { method: 'POST', body, duplex: 'half', headers: { authorization: `Bearer ${token}` } };
  return (await m.deployment.fetch(new Request(`https://test${path}`, init))).status;
}

test("a cluster's subresource issues no credential after that of its request has expired", async () => {
  expect(await statusOf(`${CLUSTERS}/prod/kubeconfig`, {}, 9_000)).toBe(201);
  expect(await statusOf(`${CLUSTERS}/prod/kubeconfig`, {}, 11_000)).toBe(401);
  expect((await m.call('GET', `${CLUSTERS}/prod/credentials`)).body.items).toHaveLength(1);
});

test('no write begins after the credential of its request has expired', async () => {
  const path = '/clusters/system/api/v1/namespaces';
  expect(await statusOf(path, { metadata: { name: 'early' } }, 9_000)).toBe(201);
  expect(await statusOf(path, { metadata: { name: 'late' } }, 11_000)).toBe(401);
  expect((await m.call('GET', `${path}/late`)).status).toBe(404);
});
