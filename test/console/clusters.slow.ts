import { join } from 'node:path';
import type { Locator, Page } from 'playwright-core';
import { expect, test } from 'vitest';
import { CLUSTERS_PATH, TENANCY_VERSION } from '../../src/apiserver/tenants/cluster-resource.ts';
import { kubectlIn } from '../e2e/cli/checkout.ts';
import { temporaryFolder } from '../support/temporary.ts';
import { audit, button, link, row, sees, visit } from './browser.ts';
import { startServer } from './server.ts';

const MAPS = '/api/v1/namespaces/default/configmaps';

const server = await startServer();
const base = await server.create('base', '--ttl=2h', '--replicas=3', '--locations=weur,enam,wnam');
await base.json('POST', MAPS, { metadata: { name: 'kept' } });

const commandOf = (dialog: Locator) => dialog.locator('code').textContent();

async function choose(page: Page, cluster: string, action: string): Promise<Locator> {
  await button(page, `Actions for ${cluster}`).click();
  await button(page, action).click();
  return page.getByRole('dialog');
}

async function download(page: Page): Promise<string> {
  const [file] = await Promise.all([page.waitForEvent('download'), button(page, 'Download').click()]);
  const path = join(temporaryFolder(), file.suggestedFilename());
  await file.saveAs(path);
  return path;
}

test('the list is live, and can be searched and sorted', async () => {
  const { page } = await visit(await server.link());
  const names = () => page.locator('td.name').allTextContents();
  await expect
    .poll(() => row(page, 'base').innerText())
    .toMatch(/Ready\s+1\.36\s+weur\s+enam\s+wnam\s+3\s+[\d.]+ [KM]iB\s+in 1h 5\dm/);
  await server.create('pr-9', '--ttl=10m');
  await expect.poll(names).toEqual(['base', 'default', 'pr-9', 'system']);
  await audit(page, 'clusters');
  await button(page, /^Expires/).click();
  await expect.poll(names).toEqual(['pr-9', 'base', 'default', 'system']);
  await page.keyboard.press('/');
  await page.keyboard.type('WEUR ready');
  await expect.poll(names).toEqual(['base']);
  await page.reload();
  await sees(page, '1 of 4 clusters');
  await page.getByRole('searchbox').fill('nothing');
  await button(page, 'clear the search').click();
  await server.run('cluster', 'delete', 'pr-9');
  await expect.poll(names).toEqual(['base', 'default', 'system']);
});

test('a cluster is created by keyboard alone; a rejected form keeps its input; its command does the same', async () => {
  const { page, expectErrors } = await visit(await server.link());
  expectErrors(/409/);
  await link(page, 'base').waitFor();
  const focused = () => page.evaluate<string>('document.activeElement.textContent');
  for (let i = 0; i < 8 && (await focused()) !== 'Create cluster'; i++) await page.keyboard.press('Tab');
  await page.keyboard.press('Enter');
  const dialog = page.getByRole('dialog');
  await dialog.waitFor();
  await page.keyboard.press('Escape');
  await dialog.waitFor({ state: 'detached' });
  expect(await focused()).toBe('Create cluster');
  await page.keyboard.press('Enter');
  await dialog.waitFor();
  await page.keyboard.type("Bad $(name)'");
  await page.keyboard.press('Enter');
  await sees(dialog.getByRole('alert'), 'up to 63 lowercase letters');
  expect(await commandOf(dialog)).toBe(`gunwale cluster create 'Bad $(name)'\\'''`);
  await page.keyboard.press('ControlOrMeta+a');
  await page.keyboard.type('base');
  await page.keyboard.press('Enter');
  await sees(dialog.getByRole('alert'), 'already exists');
  await page.keyboard.press('ControlOrMeta+a');
  await page.keyboard.type('made');
  for (const key of ['Tab', 'ArrowDown', 'Tab', '3', 'h', 'Tab', '1', 'Tab', 'Enter', 'Tab', 'Tab', 'Space'])
    await page.keyboard.press(key);
  const command = (await commandOf(dialog))!;
  expect(command).toBe('gunwale cluster create made --kubernetes-version 1.37 --ttl 3h --replicas 1 --locations enam');
  await audit(page, 'create');
  await page.keyboard.press('Enter');
  await sees(page, 'No workload is failing');
  await server.run(...command.replace('made', 'typed').split(' ').slice(1));
  expect((await server.object('made')).spec).toEqual((await server.object('typed')).spec);
});

test('a clone has the objects of its source, and rolls workloads out if asked to', async () => {
  const { page } = await visit(await server.link());
  await button(page, 'Actions for base').click();
  await audit(page, 'menu');
  await page.keyboard.press('Escape');
  const dialog = await choose(page, 'base', 'Clone');
  await dialog.getByLabel('Name').fill('copy');
  await dialog.getByLabel('simulated nodes').check();
  await dialog.getByLabel('CRDs for HTTPRoutes').check();
  expect(await commandOf(dialog)).toBe('gunwale cluster create copy --from base --simulated-nodes 3 --gateway-api');
  await button(dialog, 'Clone').click();
  await link(page, 'Nodes').click();
  await expect.poll(() => row(page, 'Ready').count()).toBe(3);
  const client = server.client('copy', (await server.issue('copy')).token);
  expect(await client.text('GET', MAPS)).toContain('kept');
  expect(await client.text('GET', '/apis/gateway.networking.k8s.io/v1')).toContain('httproutes');
});

test('the version is upgraded after a check, and a rollback names what prevents it', async () => {
  const client = await server.create('versions');
  const { page, expectErrors } = await visit(await server.link());
  expectErrors(/422/);
  const dialog = await choose(page, 'versions', 'Change version');
  await sees(dialog, 'found nothing that prevents');
  expect(await commandOf(dialog)).toBe('gunwale cluster update versions --kubernetes-version 1.37');
  await audit(page, 'version');
  await button(dialog, 'Upgrade').click();
  await sees(row(page, 'versions'), '1.37');
  await client.json('POST', '/apis/resource.k8s.io/v1/devicetaintrules', {
    metadata: { name: 'only-in-new' },
    spec: { taint: { key: 'example.com/broken', effect: 'NoSchedule' } },
  });
  await choose(page, 'versions', 'Change version');
  await sees(dialog, 'only-in-new');
  expect(await button(dialog, 'Roll back').isDisabled()).toBe(true);
});

test('the TTL is extended, removed and set', async () => {
  const { page } = await visit(await server.link(), { permissions: ['clipboard-read', 'clipboard-write'] });
  const ttl = async () => (await server.object('base')).spec.ttl;
  const dialog = await choose(page, 'base', 'Extend TTL');
  await dialog.getByLabel('Extend by').fill('soon');
  await button(dialog, 'Save').click();
  await sees(dialog.getByRole('alert'), 'Enter a duration');
  await dialog.getByLabel('Extend by').fill('90m');
  await button(dialog, 'Copy command').click();
  await sees(dialog, 'Copied');
  expect(await page.evaluate('navigator.clipboard.readText()')).toBe('gunwale cluster update base --ttl 3h30m');
  await audit(page, 'extend');
  await button(dialog, 'Save').click();
  await sees(row(page, 'base'), /in 3h 2\dm/);
  expect(await ttl()).toBe('3h30m');

  await choose(page, 'base', 'Extend TTL');
  await server.run('cluster', 'update', 'base', '--ttl=100h');
  await button(dialog, 'Save').click();
  await sees(dialog, 'Someone has changed the expiry');
  await button(dialog, 'Cancel').click();
  await dialog.waitFor({ state: 'detached' });
  expect(await page.evaluate('document.activeElement.ariaLabel')).toBe('Actions for base');

  await sees(row(page, 'base'), 'in 4d');
  await (await choose(page, 'base', 'Extend TTL')).getByLabel('Never expire').check();
  expect(await commandOf(dialog)).toBe('gunwale cluster update base --no-ttl');
  await button(dialog, 'Save').click();
  await sees(row(page, 'base'), 'Never');
  // The server's clock counts: with this one, the TTL would be a day too long.
  await page.clock.setSystemTime(Date.now() + 86_400_000);
  await page.reload();
  await button(await choose(page, 'base', 'Set TTL'), 'Save').click();
  await expect.poll(ttl).toMatch(/^2h(\d+m)?(\d+s)?$/);
});

test('a downloaded kubeconfig works with kubectl until it is revoked', async () => {
  const { page } = await visit(await server.link());
  const dialog = await choose(page, 'base', 'Kubeconfig');
  await dialog.getByLabel('User').fill("o'brien: #1");
  await dialog.getByLabel('Groups').fill('dev, yes');
  expect(await commandOf(dialog)).toBe(
    `gunwale cluster kubeconfig base --user 'o'\\''brien: #1' --group dev --group yes --expires 24h > base.kubeconfig`,
  );
  await audit(page, 'kubeconfig');
  const file = await download(page);
  const whoami = () => kubectlIn(temporaryFolder(), file, 'auth', 'whoami');
  expect(await whoami()).toMatch(/o'brien: #1\nGroups +\[dev yes system:authenticated\]/);

  await button(page, 'Actions for base').click();
  await link(page, 'Credentials').click();
  await row(page, "o'brien").waitFor();
  await audit(page, 'credentials');
  await row(page, "o'brien").getByRole('button').click();
  expect(await commandOf(dialog)).toMatch(/^gunwale cluster revoke base --id [0-9a-f]{16}$/);
  await audit(page, 'revoke');
  await button(dialog, 'Revoke').click();
  await row(page, "o'brien").waitFor({ state: 'detached' });
  await expect(whoami()).rejects.toThrow(/Unauthorized|logged in/);
});

test('a downloaded snapshot is whole, and one that breaks off is not saved', async () => {
  const { page } = await visit(await server.link());
  const dialog = await choose(page, 'base', 'Snapshot');
  expect(await commandOf(dialog)).toBe('gunwale snapshot save base base.snapshot');
  await audit(page, 'snapshot');
  const cut = (await server.system.text('GET', `${CLUSTERS_PATH}/base/snapshot`)).slice(0, 5000);
  await page.route('**/snapshot', (route) => route.fulfill({ body: `${cut}\n{"error":"no quorum"}\n` }), { times: 1 });
  await button(dialog, 'Download').click();
  await sees(dialog, 'The snapshot is incomplete and was not saved: no quorum');
  const restored = await server.create('restored', '--from-snapshot', await download(page));
  expect(await restored.text('GET', MAPS)).toContain('kept');
});

test('deleting needs the name, and the built-in clusters do not offer it', async () => {
  const { page } = await visit(await server.link());
  await link(page, 'default').click();
  await button(page, 'Clone').waitFor();
  expect(await button(page, 'Delete').count()).toBe(0);
  await page.goBack();
  await link(page, 'base').click();
  await button(page, 'Delete').click();
  const dialog = page.getByRole('dialog');
  await dialog.getByRole('textbox').fill('bas');
  await page.keyboard.press('Enter');
  expect(await button(dialog, 'Delete cluster').isDisabled()).toBe(true);
  expect(await commandOf(dialog)).toBe('gunwale cluster delete base');
  await audit(page, 'delete');
  expect((await server.object('base')).metadata.deletionTimestamp).toBeUndefined();
  await dialog.getByRole('textbox').fill('base');
  await button(dialog, 'Delete cluster').click();
  await link(page, 'default').waitFor();
  await link(page, 'base').waitFor({ state: 'detached' });
  await expect(server.object('base')).rejects.toThrow('404');
});

test('1,000 clusters take three pages and one watch, and 50 rows, while they are being created', async () => {
  const { page } = await visit(await server.link());
  await link(page, 'default').waitFor();
  const names = Array.from({ length: 1000 }, (_, i) => `pr-${i + 1}`);
  const create = async () => {
    for (let name = names.pop(); name; name = names.pop())
      await server.system.json('POST', CLUSTERS_PATH, {
        apiVersion: TENANCY_VERSION,
        kind: 'Cluster',
        metadata: { name },
        spec: { replicas: 1 },
      });
  };
  await Promise.all(Array.from({ length: 50 }, create));
  await sees(page, /^1,00\d clusters$/);
  const requests: string[] = [];
  page.on('request', (request) =>
    requests.push(
      request
        .url()
        .replace(server.url, '')
        .replace(/=[^&]*/g, ''),
    ),
  );
  await page.reload();
  await sees(page, /^1–50 of 1,00\d$/);
  expect(await page.locator('tbody tr').count()).toBe(50);
  await button(page, 'Next').click();
  await sees(page, /^51–100 of/);
  expect(page.url()).toContain('?page=2');
  await page.getByRole('searchbox').fill('pr');
  await sees(page, /^1–50 of 1,000$/);
  await page.getByRole('searchbox').pressSequentially('-99');
  await expect
    .poll(() => page.locator('td.name').allTextContents())
    .toEqual(['pr-99', ...Array.from({ length: 10 }, (_, i) => `pr-99${i}`)]);
  const list = `/clusters/system${CLUSTERS_PATH}?limit`;
  expect(requests).toEqual([
    '/console/',
    list,
    `${list}&continue`,
    `${list}&continue`,
    expect.stringContaining('?watch'),
  ]);
});
