import type { Page } from 'playwright-core';
import { expect, onTestFinished, test } from 'vitest';
import { tenantUidOf } from '../../src/protocol/groups/placement.ts';
import { startRig } from '../edge/rig/rig.ts';
import { audit, go, link, row, sees, visit } from './browser.ts';
import { Deployment, startServer } from './server.ts';

const MAPS = '/api/v1/namespaces/default/configmaps';

const openReplicas = async (page: Page) => {
  await link(page, 'shop').waitFor();
  await go(page, '/clusters/shop/replicas');
};
const region = (page: Page, name: string) => page.getByRole('region', { name, exact: true });
const legend = async (page: Page, chart: string) =>
  (await page.getByRole('figure', { name: chart }).innerText()).replace(/\s+/g, ' ');

test('the picture follows a failover and the return of the old leader', async () => {
  const server = await startServer('--replicas=3', '--processes=3', '--shards=2');
  const { page, expectErrors } = await visit(
    await server.link('--cluster=default', '--page=/clusters/default/replicas'),
  );
  expectErrors(/50[034]/);
  const admin = server.client('default', (await server.issue('default')).token);
  const write = () => admin.json('POST', MAPS, { metadata: { generateName: 'a' } }).catch(() => undefined);
  const writer = setInterval(write, 200);
  onTestFinished(() => clearInterval(writer));
  await region(page, 'Raft group volatile').waitFor();
  const main = region(page, 'Raft group main');
  const leadership = async () =>
    /Replica (\d) leads in term (\d+)/
      .exec((await main.getByRole('img').getAttribute('aria-label'))!)
      ?.slice(1)
      .map(Number);
  await sees(main, /^Active$/);
  const [leader, term] = (await leadership())!;
  const pid = server.local.run().processes[`replica-${leader}`]!;
  process.kill(pid, 'SIGSTOP');
  try {
    await sees(main, `took over from replica ${leader}`);
    const [next, nextTerm] = (await leadership())!;
    expect([next === leader, nextTerm! > term!]).toEqual([false, true]);
    expect(await row(main, 'Unreachable').locator('td').first().textContent()).toBe(String(leader));
    await audit(page, 'failover');
  } finally {
    process.kill(pid, 'SIGKILL');
  }
  await expect.poll(() => row(main, 'Follower').count()).toBe(2);
  expectErrors(/net::ERR_/);
  await page.context().setOffline(true);
  await sees(main, 'This was the state at');
  await page.context().setOffline(false);
  await sees(main, /^Active$/);
});

test('charts, storage and cost follow what the cluster does', async () => {
  const server = await startServer();
  const admin = await server.create('shop', '--storage-limit=4Mi', '--replicas=3', '--locations=weur,enam,apac');
  const { page } = await visit(await server.link());
  await openReplicas(page);
  await sees(page, 'No requests in this time');
  await sees(row(page, 'Western Europe'), /Leader|Follower|Idle/);
  const cost = () => region(page, 'Estimated cost').locator('.figure').textContent();
  const before = await cost();
  const write = (size: number) =>
    admin.json('POST', MAPS, { metadata: { generateName: 'a' }, data: { a: 'a'.repeat(size) } });
  for (let i = 0; i < 7; i++) await write(1);
  for (let i = 0; i < 3; i++) await expect(admin.text('GET', `${MAPS}/absent`)).rejects.toThrow('404');
  await expect.poll(() => legend(page, 'Requests')).toBe('Requests All 10 Writes 7');
  expect(await legend(page, 'Errors')).toBe('Errors Client (4xx) 3 Server (5xx) 0');
  expect(await legend(page, 'Latency')).toMatch(/p50 [\d.]+ m?s p99 [\d.]+ m?s/);
  await sees(region(page, 'Storage'), 'of 4 MiB');
  await sees(region(page, 'Estimated cost'), '10 requests');
  expect(await cost()).not.toBe(before);
  const fill = () =>
    write(400_000)
      .catch(() => undefined)
      .then(() => region(page, 'Storage').textContent());
  await expect.poll(fill).toContain('gunwale cluster update shop --storage-limit');
  await link(page, '1 hour').click();
  await page.getByRole('img', { name: 'Chart of requests' }).hover();
  await expect.poll(() => legend(page, 'Requests')).toBe('Requests All 0/s Writes 0/s');
  await audit(page, 'replicas');
});

test('on the model of Cloudflare, the list calls no cluster, and the tab sums all isolates and wakes no replica', async () => {
  const rig = await startRig({ rtt: 20 });
  onTestFinished(() => rig.stop());
  const server = new Deployment(rig.operatorKubeconfig);
  const admin = await server.create('shop');
  const uid = tenantUidOf((await server.object('shop')).metadata.uid!);
  for (let i = 0; i < 9; i++) await admin.text('GET', MAPS);
  const { page } = await visit(await server.link());
  await openReplicas(page);
  await expect.poll(() => legend(page, 'Requests')).toMatch(/All 9 /);
  await sees(page, 'No heartbeats are sent');
  await audit(page, 'overview-edge');

  await link(page, 'All clusters').click();
  await sees(page, '3 clusters');
  await rig.restart();
  await rig.resetCounts();
  await page.reload();
  await row(page, 'shop').waitFor();
  // The cluster's usage meter may still have a reading due.
  const operations = async () =>
    new Set(
      (await rig.trace({ from: /^(?!.*telemetry$)/, to: new RegExp(`^${uid}`) })).map(({ operation }) => operation),
    );
  expect(await operations()).toEqual(new Set());

  await openReplicas(page);
  await sees(page, 'No heartbeats are sent');
  for (let i = 0; i < 2; i++) await page.waitForResponse('**/overview');
  expect(await legend(page, 'Requests')).toMatch(/All 9 /);
  expect([...(await operations())].filter((operation) => !/peek|activity|report/.test(operation))).toEqual([]);
  await sees(region(page, 'Raft group main'), /^Idle$/);
  // A group in several regions keeps its leader while it sleeps.
  expect([await row(page, 'Leader').count(), await row(page, 'Follower').count()]).toEqual([1, 2]);
});
