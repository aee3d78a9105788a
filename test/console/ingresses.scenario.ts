import type { Page } from 'playwright-core';
import { expect, test } from 'vitest';
import { INGRESS_LINKS_PATH } from '../../src/machinery/meta/ingress.ts';
import { audit, button, link, sees, visit } from './browser.ts';
import { grant, startServer } from './server.ts';

const INGRESSES = '/apis/networking.k8s.io/v1/namespaces/default/ingresses';
const PAGE = '--page=/clusters/shop/resources/networking.k8s.io/v1/ingresses';

const server = await startServer();
const admin = await server.create('shop', '--ingress=private');
const rules = [{ host: 'a.example' }, { host: 'b.example' }];
await admin.json('POST', INGRESSES, { metadata: { name: 'web' }, spec: { ingressClassName: 'gunwale', rules } });
const [, url] = (await server.run('cluster', 'check', 'shop', '--urls')).split('\n') as [string, string];

/** The Ingress has no paths, so a visitor who is let in gets 404. */
const statusOf = async (tab: Page): Promise<number> => (await tab.goto(url))!.status();

async function follow(page: Page): Promise<Page> {
  const [tab] = await Promise.all([page.context().waitForEvent('page'), link(page, url).click()]);
  await tab.waitForURL(url);
  return tab;
}

test('a private Ingress opens in a new tab, until the user signs out', async () => {
  const { page, expectErrors } = await visit(await server.link());
  expectErrors(/40[34].*ingress\.localhost/);
  await link(page, 'shop').click();
  await link(page, 'Ingresses').click();
  expect(await link(page, url).getAttribute('rel')).toBe('noopener noreferrer');
  await audit(page, 'ingresses');
  const created = page.waitForResponse(`**${INGRESS_LINKS_PATH}`);
  const tab = await follow(page);
  // The credential with which the console reads the cluster lasts ten minutes.
  expect(Date.parse((await (await created).json()).expiresAt) - Date.now()).toBeGreaterThan(1_800_000);
  expect(await tab.evaluate('[opener, document.referrer]')).toEqual([null, '']);
  expect(await statusOf(tab)).toBe(404);
  await button(page, 'Sign out').click();
  await expect.poll(() => statusOf(tab)).toBe(403);
});

test('a user who may create no link gets the plain URL', async () => {
  await grant(admin, 'viewer', [
    { apiGroups: ['*'], resources: ['ingresses', 'namespaces'], verbs: ['list', 'watch'] },
  ]);
  const { page, expectErrors } = await visit(await server.link('--cluster=shop', '--user=viewer', PAGE));
  expectErrors(/403/);
  await sees(await follow(page), 'This application is private');
});

test('a URL that the server does not return for the Ingress gets no link', async () => {
  const { page } = await visit(await server.link('--cluster=shop', PAGE));
  const links = [{ host: 'b.example', url: 'https://other.ingress.localhost:1/?secret' }];
  await page.route(`**${INGRESS_LINKS_PATH}`, (route) => route.fulfill({ status: 201, json: { links } }));
  await link(page, url).click();
  await sees(page, 'The cluster does not serve this URL');
  await expect.poll(() => page.context().pages()).toHaveLength(1);
});

test('a link of the command works until its credential is revoked', async () => {
  const [, second] = (await server.run('cluster', 'link', 'shop', 'web')).split('\n');
  const { page, expectErrors } = await visit(second!);
  expectErrors(/40[34]/);
  expect(await statusOf(page)).toBe(404);
  await server.run('cluster', 'revoke', 'shop', '--user=gunwale-link');
  await expect.poll(() => statusOf(page)).toBe(403);
});
