/** Unchanged public charts serve their applications through their own HTTPRoutes. */
import { beforeEach, expect, test } from 'vitest';
import { sees, visit } from '../console/browser.ts';
import { conditionsOf, HONORED, install, routeOf, startWith, urlOf } from './routes/support.ts';
import { apply, cleanEngine } from './support.ts';

const GATEWAY = {
  apiVersion: 'gateway.networking.k8s.io/v1',
  kind: 'Gateway',
  metadata: { name: 'edge' },
  spec: { gatewayClassName: 'gunwale', listeners: [{ name: 'http', protocol: 'HTTP', port: 80 }] },
};

const routeTo = (parent: string, key = 'route.main') => [`${key}.enabled=true`, `${key}.parentRefs[0].name=${parent}`];

beforeEach(cleanEngine);

test("podinfo is served by the built-in parent, and the Pushgateway by a user's Gateway", async () => {
  const { place, visitor } = await startWith('public', 'podinfo', 'prometheus-pushgateway');
  const output = await place.run(`${install('podinfo', ...routeTo('gunwale', 'httpRoute'))}
    { ${apply(GATEWAY)} } 2>&1
    kubectl wait --for=condition=Programmed --timeout=3m gateway/edge
    ${install('prometheus-pushgateway', ...routeTo('edge'))}`);
  expect(output).not.toMatch(/warning/i);
  for (const name of ['podinfo', 'prometheus-pushgateway'])
    await expect.poll(async () => conditionsOf(await routeOf(place, name))).toEqual(HONORED);

  const [podinfo, pushgateway] = [await urlOf(place, 'podinfo'), await urlOf(place, 'prometheus-pushgateway')];
  const { status } = JSON.parse(await place.run('kubectl get gateway edge -o json'));
  expect(status.addresses).toEqual([{ type: 'Hostname', value: new URL(pushgateway).hostname }]);
  const report = await place.run('gunwale cluster check default');
  expect(report).toContain(`HTTPRoute default/podinfo (podinfo.local): ${podinfo}`);
  expect(report).toContain(`HTTPRoute default/prometheus-pushgateway: ${pushgateway}`);
  expect(report).not.toMatch(/warning/i);

  const pod = await place.run('kubectl get pods -l app.kubernetes.io/name=podinfo -o name');
  expect(`pod/${(await visitor.visit(podinfo)).json().hostname}\n`).toBe(pod);
  expect(await visitor.page(`${podinfo}echo`, { method: 'POST', body: 'Hello' })).toBe('202 Hello');
  expect((await visitor.visit(`${podinfo}status/418`)).status).toBe(418);

  const push = { method: 'PUT', body: 'backup_bytes 42\n' };
  expect(await visitor.page(`${pushgateway}metrics/job/backup`, push)).toBe('200 ');
  expect(await visitor.page(`${pushgateway}metrics`)).toContain('backup_bytes{instance="",job="backup"} 42');

  await place.run('helm uninstall podinfo');
  await expect.poll(async () => (await visitor.visit(podinfo)).status).toBe(404);
  expect((await visitor.visit(pushgateway)).status).toBe(200);
});

test('Alertmanager is a private preview, whose link opens a working page', async () => {
  const { place, visitor } = await startWith('private', 'alertmanager');
  expect(await place.run(install('alertmanager', ...routeTo('gunwale')))).not.toMatch(/warning/i);
  const url = await urlOf(place, 'alertmanager');
  expect(await place.run('gunwale cluster check default')).toBe(`HTTPRoute default/alertmanager: ${url}\n`);

  const alert = { method: 'POST', body: JSON.stringify([{ labels: { alertname: 'DiskIsFull' } }]) };
  const fire = (headers = {}) =>
    visitor.visit(`${url}api/v2/alerts`, { ...alert, headers: { 'content-type': 'application/json', ...headers } });
  expect([(await visitor.visit(url)).status, (await fire()).status]).toEqual([403, 403]);
  const stranger = await visit(url);
  stranger.expectErrors(/403/);
  await sees(stranger.page, 'This application is private');

  const link = 'gunwale cluster link default httproute/alertmanager';
  const cookie = (await place.run(`${link} --header`)).replace('Cookie: ', '').trim();
  expect((await fire({ cookie })).status).toBe(200);

  // A script draws the whole page from the API's responses. `visit` fails the test if any request fails.
  const { page } = await visit((await place.run(link)).split('\n')[0]!);
  await sees(page, 'DiskIsFull');
  expect(page.url()).toBe(`${url}#/alerts`);
  const loaded = await page.evaluate<string[]>(
    "performance.getEntriesByType('resource').map((one) => one.responseStatus + ' ' + one.name)",
  );
  expect(loaded.filter((one) => !one.startsWith(`200 ${url}`))).toEqual([]);
  for (const kind of [/\.js$/, /\.css$/, /api\/v2\/alerts/]) expect(loaded).toContainEqual(expect.stringMatching(kind));

  await page.getByRole('link', { name: 'Silence' }).last().click();
  await page.locator('input').last().fill('Reviewer');
  await page.locator('textarea').fill('From the preview');
  await page.getByRole('button', { name: 'Create' }).click();
  await page.waitForURL(/#\/silences\/[\da-f-]{36}$/);
  expect((await visitor.visit(`${url}api/v2/silences`, { headers: { cookie } })).json()).toMatchObject([
    { createdBy: 'Reviewer', comment: 'From the preview', matchers: [{ name: 'alertname', value: 'DiskIsFull' }] },
  ]);
});
