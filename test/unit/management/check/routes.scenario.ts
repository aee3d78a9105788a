/** HTTPRoutes in the report and in the condition, with the server's own entries. */
import { afterAll, expect, test, vi } from 'vitest';
import type { JsonObject } from '../../../../src/machinery/api/object.ts';
import { ROUTE_REPORT_PATH } from '../../../../src/machinery/meta/gateway.ts';
import { readReport } from '../../../../src/management/check/report.ts';
import { BARE_DEFINITIONS, CRDS, gateway, gatewayObject, httpRoute } from '../../../support/bare-routes.ts';
import { MemoryEdge } from '../../../support/memory-edge.ts';
import { CORE, Preview } from './support.ts';

afterAll(() => vi.useRealTimers());

const TO_WEB = { backendRefs: [{ name: 'web', port: 80 }] };
const [ROUTES] = httpRoute('', {});

async function started(ingress = 'private'): Promise<Preview> {
  const preview = await Preview.start({ ingress });
  for (const one of BARE_DEFINITIONS) await preview.api.create(CRDS, one);
  await preview.deploy('web');
  await preview.loops.run(10_000);
  return preview;
}

const conditionOf = async ({ host }: Preview) => (await host.condition('shop', 'WorkloadsFailing'))?.message;

test('the report and the condition follow an HTTPRoute to its pods, as each link is mended', async () => {
  const preview = await started();
  await preview.api.create(...httpRoute('web', TO_WEB));
  expect(await preview.report()).toMatch(
    /^Not ready: HTTPRoute default\/web .*\n {2}ServiceNotFound: .*\nHTTPRoute default\/web: \S+\n$/,
  );
  expect(await conditionOf(preview)).toBe('1 HTTPRoute is failing');
  await preview.service('web', { selector: { app: 'wbe' } });
  expect(await preview.report()).toMatch(/^Not ready: HTTPRoute default\/web .*\n {2}NoPodSelected: /);
  await preview.api.mergePatch(`${CORE}/services/web`, { spec: { selector: { app: 'web' } } });
  expect(await preview.report()).toMatch(/^HTTPRoute default\/web: https:\/\/web-\S+\.apps\.example\/\n$/);
  const filters = [{ type: 'ExtensionRef', extensionRef: { group: 'example.com', kind: 'Auth', name: 'a' } }];
  const rules = [TO_WEB, { ...TO_WEB, filters, matches: [{ path: { type: 'PathPrefix', value: '/admin' } }] }];
  await preview.api.mergePatch(`${ROUTES}/web`, { spec: { rules } });
  expect(await preview.report()).toMatch(
    /^Warning: HTTPRoute default\/web\n {2}UnsupportedValue: rule 2 .*\nHTTPRoute /,
  );
  await preview.api.mergePatch(`${ROUTES}/web`, { spec: { rules: rules.slice(1) } });
  expect(await preview.report()).toMatch(
    /^Not ready: HTTPRoute default\/web .*\n {2}UnsupportedValue: rule 1 .*\nHTTPRoute /,
  );
  await preview.api.delete(`${ROUTES}/web`, {});
  expect([await preview.report(60), await preview.loops.outbox()]).toEqual(['', []]);
});

test("a Gateway or a grant alone changes a route's verdict, also in the report of one namespace", async () => {
  const preview = await started();
  const spec = {
    parentRefs: [{ name: 'edge' }],
    rules: [{ backendRefs: [{ namespace: 'default', name: 'web', port: 80 }] }],
  };
  const ref = (group: string, kind: string, rest: JsonObject = {}) => [{ group, kind, ...rest }];
  await preview.service('web');
  await preview.api.create('/api/v1/namespaces', { metadata: { name: 'front' } });
  await preview.api.create(...gatewayObject('HTTPRoute', 'web', spec, 'front'));
  expect(await preview.report()).toMatch(/^Warning: HTTPRoute front\/web\n.*edge.*\n$/);
  const [path, edge] = gateway('edge');
  await preview.api.create(path.replace('/default/', '/front/'), edge);
  expect(await preview.report()).toMatch(/^Not ready: HTTPRoute front\/web .*\n {2}RefNotPermitted: /);
  const grant = { from: ref('gateway.networking.k8s.io', 'HTTPRoute', { namespace: 'front' }), to: ref('', 'Service') };
  await preview.api.create(...gatewayObject('ReferenceGrant', 'front', grant));
  expect(await preview.report()).toMatch(/^HTTPRoute front\/web: (\S+)\nGateway front\/edge: \1\n$/);
  const narrow = async () => (await readReport((one) => preview.loops.find(one), { namespace: 'front' })).notReady;
  expect(await narrow()).toEqual([]);
  await preview.api.mergePatch(`${CORE}/services/web`, { spec: { selector: { app: 'wbe' } } });
  expect(await preview.report()).toMatch(/^Not ready: HTTPRoute front\/web /);
  expect((await narrow())[0]!.causes).toEqual([
    expect.stringMatching(/Deployment web have app=web.*\(namespace default\)$/),
  ]);
});

test('the report has the routes of CRDs from before v1.0, which the edge serves too', async () => {
  const preview = await Preview.start({ ingress: 'private' });
  const asBeta = <T>(one: T): T =>
    JSON.parse(JSON.stringify(one).replace(/(?<="name":"|networking\.k8s\.io\/)v1/g, 'v1beta1'));
  for (const one of BARE_DEFINITIONS) await preview.api.create(CRDS, asBeta(one));
  await preview.loops.run(10_000);
  await preview.api.create(...asBeta(httpRoute('web', TO_WEB)));
  expect(await preview.report()).toMatch(/^Not ready: HTTPRoute default\/web .*\n {2}ServiceNotFound: /);
});

test('without ingress a route only gets a warning, and it counts while ingress is on', async () => {
  const preview = await started('off');
  await preview.api.create(...httpRoute('web', TO_WEB));
  const OFF = /^Warning: HTTPRoute default\/web\n {2}NoAddress: it has no URL, because .*\n$/;
  expect(await preview.report()).toMatch(OFF);
  await preview.host.update('shop', { settings: { ingress: 'private' } });
  expect(await preview.report(60)).toMatch(/^Not ready: HTTPRoute/);
  await preview.host.update('shop', { settings: { ingress: 'off' } });
  expect(await preview.report(60)).toMatch(OFF);
});

test('the controller asks for no routes while the edge serves none', async () => {
  const [preview, asked] = [await started(), [] as string[]];
  await preview.api.create(...gatewayObject('Gateway', 'mesh', { gatewayClassName: 'istio', listeners: [] }));
  await preview.api.create(...httpRoute('foreign', TO_WEB, 'mesh'));
  const conditions = [{ type: 'Accepted', status: 'True' }];
  const parents = [{ parentRef: { name: 'mesh' }, controllerName: 'istio.io/gateway-controller', conditions }];
  await preview.api.mergePatch(`${ROUTES}/foreign/status`, { status: { parents } });
  await preview.loops.run(10_000);
  preview.loops.hangsAt = (action) => {
    asked.push(action);
    return false;
  };
  await preview.ingress('web');
  expect(await preview.report()).toMatch(/Ingress default\/web/);
  expect(asked.filter((one) => one.includes('/gunwale/webhooks')).length).toBeGreaterThan(0);
  expect(asked.filter((one) => one.includes(ROUTE_REPORT_PATH) || one.includes('/httproutes'))).toEqual([]);
});

test('each backend of a route gets a request, and a failed one fails the report', async () => {
  vi.useFakeTimers({ toFake: ['Date', 'setTimeout', 'clearTimeout'] }).setTimerTickMode('nextTimerAsync');
  const edge = await MemoryEdge.start('private');
  for (const one of BARE_DEFINITIONS) await edge.call('POST', CRDS, one);
  await edge.service('canary', 'default', ['10.1.0.8']);
  const backendRefs = [...TO_WEB.backendRefs, { name: 'canary', port: 80 }];
  await edge.call('POST', ...httpRoute('web', { backendRefs }));
  const get = async (path: string) => {
    const { status, body } = await edge.app.call('GET', path);
    return status === 200 ? body : undefined;
  };
  const failing = async () => (await readReport(get)).notReady.filter(({ kind }) => kind === 'HTTPRoute');
  expect([await failing(), edge.deliveries.length]).toEqual([[], 2]);
  edge.respond = ({ address }) => new Response(null, { status: address === '10.1.0.8' ? 502 : 200 });
  expect(await failing()).toMatchObject([{ causes: [expect.stringMatching(/^RequestFailed: https:.* gives 502/)] }]);
});
