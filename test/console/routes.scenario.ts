import type { Page } from 'playwright-core';
import { expect, test } from 'vitest';
import type { JsonObject } from '../../src/machinery/api/object.ts';
import { BARE_DEFINITIONS, CRDS, gateway, httpRoute } from '../support/bare-routes.ts';
import { audit, link, row, sees, visit } from './browser.ts';
import { grant, startServer } from './server.ts';

const pageOf = (path: string): string => `--page=/clusters/shop/resources/gateway.networking.k8s.io/v1/${path}`;
/** A visitor who is let in gets 404 at `/`. A link opens at `/api`, which gives 500. */
const ELSEWHERE = { matches: [{ path: { type: 'PathPrefix', value: '/api' } }] };

const server = await startServer();
const admin = await server.create('shop', '--ingress=private');
const hostname = (name: string): Promise<string> => server.run('cluster', 'hostname', 'shop', name, '--url');
/** Before its CRD exists. */
const url = `${await hostname('httproute/web')}/`;
for (const one of BARE_DEFINITIONS) await admin.json('POST', CRDS, one);
for (const [path, object] of [
  httpRoute('web', { ...ELSEWHERE, backendRefs: [{ name: 'missing', port: 80 }] }),
  gateway('edge'),
  httpRoute('lost', ELSEWHERE, 'nowhere'),
])
  await admin.json('POST', path, object);
const ofGateway = `${await hostname('gtw/edge')}/`;

async function statusAfterClick(page: Page, target: string): Promise<number> {
  const [tab] = await Promise.all([page.context().waitForEvent('page'), link(page, target).click()]);
  await tab.waitForURL((one) => one.href.startsWith(target) && one.search === '');
  return (await tab.goto(target))!.status();
}

test('the overview has the URLs and failures of routes, and leads to their pages, where a click opens one', async () => {
  const { page, expectErrors } = await visit(await server.link());
  expectErrors(/(?:404|500).*ingress\.localhost/);
  await link(page, 'shop').click();
  await sees(page, '1 HTTPRoute is not ready');
  await link(page, ofGateway).waitFor();
  await audit(page, 'overview-routes');
  await page.getByRole('region', { name: 'URLs' }).getByRole('link', { name: 'web', exact: true }).click();
  await page.getByRole('region', { name: 'YAML' }).waitFor();
  await page.getByRole('region', { name: 'URLs' }).getByText('"missing"').waitFor();
  await audit(page, 'route');
  expect(await statusAfterClick(page, url)).toBe(404);
  await link(page, 'HTTPRoute').click();
  await expect.poll(() => row(page, 'lost').innerText()).toMatch(/nowhere.*nowhere/s);
  await audit(page, 'routes');
});

test("a Gateway's page opens its address", async () => {
  const { page, expectErrors } = await visit(await server.link('--cluster=shop', pageOf('gateways')));
  expectErrors(/(?:404|500).*ingress\.localhost/);
  expect(await statusAfterClick(page, ofGateway)).toBe(404);
});

test('a user who may list only routes sees their URLs, and gets no link', async () => {
  await grant(admin, 'viewer', [
    { apiGroups: ['*'], resources: ['httproutes', 'namespaces'], verbs: ['list', 'watch'] },
  ]);
  const { page, expectErrors } = await visit(
    await server.link('--cluster=shop', '--user=viewer', pageOf('httproutes')),
  );
  expectErrors(/403/);
  expect(await statusAfterClick(page, url)).toBe(403);
});

test("the command's links open a route and a Gateway, and a bare name finds the route", async () => {
  for (const [name, target] of [
    ['HTTPRoute/web', url],
    ['web', url],
    ['gateways.gateway.networking.k8s.io/edge', ofGateway],
  ] as const) {
    const { page, expectErrors } = await visit('about:blank');
    expectErrors(/404|500/);
    await page.goto(await server.run('cluster', 'link', 'shop', name));
    expect((await page.goto(target))!.status(), name).toBe(404);
  }
});

test('the tab for Ingresses leads to routes, and links work with CRDs that have no v1', async () => {
  const old = await server.create('old', '--ingress=private');
  const inBeta = <T>(value: T): T =>
    JSON.parse(JSON.stringify(value).replace(/(?<=k8s\.io\/|"name":")v1(?=[/"])/g, 'v1beta1'));
  const beta = (one: JsonObject) => ({ ...inBeta(one), apiVersion: one.apiVersion });
  for (const one of BARE_DEFINITIONS) await old.json('POST', CRDS, beta(one));
  await expect.poll(() => old.json('POST', ...inBeta(httpRoute('web', ELSEWHERE)))).toBeDefined();
  const { page, expectErrors } = await visit(await server.link('--cluster=old'));
  expectErrors(/404/);
  await page.getByRole('region', { name: 'URLs' }).getByRole('link', { name: 'web', exact: true }).click();
  await page.getByRole('region', { name: 'YAML' }).getByText('v1beta1').first().waitFor();
  await link(page, 'Ingresses').click();
  await link(page, 'See the HTTPRoutes').click();
  await row(page, 'web').waitFor();
  expect(await link(page, 'Ingresses').getAttribute('aria-current')).toBe('page');
  await audit(page, 'routes-beta');
});
