/** HTTPRoutes that release 0.4.0 stores but does not serve, while each part is upgraded and rolled back. */
import { afterAll, expect, test } from 'vitest';
import { gatewayDefinitions } from '../../src/apiserver/bootstrap/gateway-definitions.ts';
import type { KubeObject } from '../../src/machinery/api/object.ts';
import { GATEWAY_GROUP, ownParentsOf, ROUTE_REPORT_PATH, type RouteReport } from '../../src/machinery/meta/gateway.ts';
import { gunwale, startAgent } from '../support/agents.ts';
import { CRDS, httpRoute } from '../support/bare-routes.ts';
import { backend, createIngress, startPod, Visitor } from '../support/ingress.ts';
import { RELEASE_0_4_0, releaseFolder } from '../support/release.ts';
import { startRig } from './rig/rig.ts';
import { switchObjects, versionsWith } from './rig/support/rolling.ts';
import { createCluster } from './rig/support/tenants.ts';

const [RELEASED, CURRENT] = [0, 1];
const [ROUTES] = httpRoute('', {});

const resources = new AsyncDisposableStack();
afterAll(() => resources.disposeAsync());

test('a mixed group keeps serving Ingresses, and its upgraded part serves the routes that the release writes', async () => {
  const versions = await versionsWith(RELEASE_0_4_0);
  const options = { versions, isolates: 2, rtt: 2, ingressDomain: 'ingress.localhost' };
  const rig = resources.adopt(await startRig(options), (started) => started.stop());
  const [visitor, team] = [new Visitor(rig.ca), await createCluster(rig, 'team', { settings: { ingress: 'public' } })];
  const command = (await gunwale(rig, 'node', 'token', 'team', '--node=one')).stdout.trim().split(' ').slice(1);
  await startAgent(resources, command, undefined, releaseFolder(RELEASE_0_4_0));
  for (const name of ['web', 'next']) await startPod(resources, team, { name, node: 'one' });
  const [ofIngress] = await createIngress(team, 'web', { defaultBackend: backend('web') });
  for (const body of await gatewayDefinitions()) await team.json(CRDS, { body });
  await expect.poll(async () => (await team.fetch(ROUTES)).status).toBe(200);

  const to = (name: string) => ({ backendRefs: [{ name, port: 80 }] });
  const addRoute = (name: string, isolate: number) =>
    team.json(ROUTES, { isolate, body: httpRoute(name, to('web'))[1] });
  const urlOf = async (name: string) => {
    const { entries } = await team.json<RouteReport>(`${ROUTE_REPORT_PATH}?namespace=default`, { isolate: CURRENT });
    return entries.find((one) => one.name === name)!.names[0]!.url;
  };
  const pageOf = (url: string, isolate: number) =>
    expect.poll(() => visitor.page(url, { headers: { 'x-edge-isolate': String(isolate) } }));
  const expectIngress = async () => {
    for (const isolate of [RELEASED, CURRENT]) await pageOf(ofIngress, isolate).toMatch(/^200.*"pod":"web"/);
  };
  const withStatus = async () =>
    (await team.json<{ items: KubeObject[] }>(ROUTES)).items.flatMap((one) =>
      ownParentsOf(one).length > 0 ? [one.metadata.name] : [],
    );

  await addRoute('before', RELEASED);
  await rig.switchVersion(`worker-${CURRENT}`, 'current');
  // Its work goes to the controllers of the release.
  await addRoute('during', CURRENT);
  const url = await urlOf('before');
  await pageOf(await urlOf('during'), CURRENT).toMatch(/^200/);
  await pageOf(url, CURRENT).toMatch(/^200.*"pod":"web"/);
  await pageOf(url, RELEASED).toMatch(/^404/);
  await team.json(`${ROUTES}/before`, { isolate: RELEASED, method: 'PATCH', body: { spec: { rules: [to('next')] } } });
  await pageOf(url, CURRENT).toMatch(/^200.*"pod":"next"/);
  await expectIngress();
  // The controllers of the release are not held up by that work.
  await createIngress(team, 'later', { defaultBackend: backend('web') });

  await switchObjects(rig, /./, 'current');
  // The first request in a new isolate finds that the routes have no status.
  await rig.switchVersion(`worker-${RELEASED}`, 'current');
  await pageOf(url, RELEASED).toMatch(/^200/);
  await expect.poll(withStatus).toEqual(['before', 'during']);
  await team.json(`/apis/${GATEWAY_GROUP}/v1/gatewayclasses/gunwale`);
  await pageOf(url, CURRENT).toMatch(/^200.*"pod":"next"/);
  await expectIngress();

  await switchObjects(rig, /./, 'released');
  for (const isolate of [RELEASED, CURRENT]) await rig.switchVersion(`worker-${isolate}`, 'released');
  await addRoute('after', RELEASED);
  await pageOf(url, CURRENT).toMatch(/^404/);
  await expectIngress();
});
