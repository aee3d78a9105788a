import { afterAll, expect, test, vi } from 'vitest';
import { at, objects } from '../../../../src/machinery/api/fields.ts';
import { readReport } from '../../../../src/management/check/report.ts';
import { APPS, CORE, container, Preview } from './support.ts';

afterAll(() => vi.useRealTimers());

const HOOKS = '/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations';

test('the report and the condition name the first missing link behind an Ingress, as each is mended', async () => {
  const preview = await Preview.start();
  const cause = async () => (await preview.report()).match(/^Not ready: Ingress default\/web .*\n {2}(.*)/m)?.[1];
  const edit = (spec: object) => preview.api.mergePatch(`${CORE}/services/web`, { spec } as never);
  await preview.deploy('web', {}, { '': 'fail' }, { replicas: 0 });
  await preview.ingress('web');
  expect(await cause()).toBe(
    'ServiceNotFound: the Service "web" does not exist. Create it, or correct the name: the namespace default has kubernetes',
  );
  await preview.service('web', { selector: { app: 'wbe', tier: 'front' }, ports: [{ port: 81, targetPort: 'www' }] });
  expect(await cause()).toBe('PortNotFound: the Service "web" has no TCP port 80. Use 81, or add the port');
  await edit({ ports: [{ port: 80, targetPort: 'www' }] });
  expect(await cause()).toBe(
    'NoPodSelected: the selector app=wbe,tier=front of the Service "web" matches no pod. The pods of Deployment web have app=web: correct the selector or those labels',
  );
  await edit({ selector: { app: 'web' } });
  expect(await cause()).toMatch(/^TargetPortNotFound: .*targetPort "www".* declare only 8080 \(http\)/);
  await edit({ ports: [{ port: 80, targetPort: 'http' }] });
  expect(await cause()).toMatch(/^NoReadyPod: .*Deployment web is meant to run none/);
  await preview.api.mergePatch(`${APPS}/deployments/web`, { spec: { replicas: 2 } });
  expect(await cause()).toMatch(/^NoReadyPod: .*Deployment web is failing$/);
  expect((await preview.host.condition('shop', 'WorkloadsFailing'))?.message).toBe(
    '1 workload and 1 Ingress are failing',
  );
  await preview.api.mergePatch(`${APPS}/deployments/web`, { spec: { template: { metadata: { annotations: null } } } });
  expect(await preview.report(60)).toBe('');
  await preview.api.delete(`${APPS}/deployments/web`, {});
  expect(await cause()).toMatch(/^NoPodSelected: .*deploy the workload/);
  await preview.api.delete('/apis/networking.k8s.io/v1/namespaces/default/ingresses/web', {});
  expect(await preview.report(60)).toMatch(/^Warning: Service default\/web\n {2}NoPodSelected/);
  expect(await preview.loops.outbox()).toEqual([]);
});

test('an Ingress whose pod is on its way has neither passed nor failed', async () => {
  const preview = await Preview.start();
  await preview.deploy('web', { schedulingGates: [{ name: 'example.com/queue' }] });
  await preview.service('web');
  await preview.ingress('web');
  expect(await preview.report()).toMatchInlineSnapshot(`
    "Not ready: Ingress default/web (does not answer, still starting)
      NoReadyPod: the Service "web" has no ready pod, because Deployment web is not ready yet
    Waiting: Deployment default/web (0 of 1 ready)
      SchedulingGated: something must remove the gates example.com/queue
    "
  `);
});

test('the Services of webhooks and aggregated APIs are followed too, and belong to their namespace', async () => {
  const preview = await Preview.start();
  const service = { namespace: 'default', name: 'hook', port: 80 };
  const hook = { clientConfig: { service }, sideEffects: 'None', admissionReviewVersions: ['v1'] };
  await preview.deploy('hook');
  await preview.service('hook');
  await preview.api.create(HOOKS, {
    metadata: { name: 'policy' },
    webhooks: ['a', 'b'].map((name) => ({ ...hook, name: `${name}.example.com` })),
  });
  await preview.api.create('/apis/apiregistration.k8s.io/v1/apiservices', {
    metadata: { name: 'v1.example.com' },
    spec: { group: 'example.com', version: 'v1', groupPriorityMinimum: 1, versionPriority: 1, service },
  });
  expect(await preview.report()).toBe('');
  await preview.api.mergePatch(`${CORE}/services/hook`, { spec: { selector: { role: 'hook' } } });
  expect(await preview.report()).toMatchInlineSnapshot(`
    "Not ready: ValidatingWebhookConfiguration policy (does not answer)
      NoPodSelected: the selector app=hook,role=hook of the Service "hook" matches no pod. The pods of Deployment hook have no label role: correct the selector or those labels
    Not ready: APIService v1.example.com (does not answer)
      NoPodSelected: the selector app=hook,role=hook of the Service "hook" matches no pod. The pods of Deployment hook have no label role: correct the selector or those labels
    "
  `);
  const countIn = async (namespace: string) =>
    (await readReport((path) => preview.loops.find(path), { namespace })).notReady.length;
  expect([await countIn('default'), await countIn('kube-system')]).toEqual([2, 0]);
  await preview.api.delete(`${HOOKS}/policy`, {});
  expect((await preview.report()).match(/Not ready: \w+/g)).toEqual(['Not ready: APIService']);
});

test('Services and policies that do nothing are warned of, with the reason', async () => {
  const preview = await Preview.start();
  await preview.deploy('web');
  const selector = { app: 'web' };
  await preview.service('sound', { selector, type: 'LoadBalancer' });
  await preview.service('classed', { selector, type: 'LoadBalancer', loadBalancerClass: 'example.com/lb' });
  await preview.service('elsewhere', { selector, ports: [{ port: 80, targetPort: 3000 }] });
  await preview.api.create('/apis/networking.k8s.io/v1/namespaces/default/networkpolicies', {
    metadata: { name: 'deny' },
    spec: { podSelector: {} },
  });
  expect(await preview.report()).toMatchInlineSnapshot(`
    "Warning: NetworkPolicy default/deny
      NotEnforced: nothing enforces it, because simulated nodes carry no traffic. Test it with --nodes
    Warning: Service default/classed
      NoAddress: no controller of the loadBalancerClass "example.com/lb" has given it an address. Run that controller on a real node, or remove the class
    Warning: Service default/elsewhere
      TargetPortNotDeclared: port 80 of the Service "elsewhere" leads to the targetPort 3000, but the pods of Deployment web declare only 8080 (http). Correct targetPort, or the container's ports
    "
  `);
  expect((await readReport((path) => preview.loops.find(path))).simulated).toBe(true);
});

test('a load balancer fails if none of its ports leads to a ready pod, and is counted once', async () => {
  const preview = await Preview.start({ ingress: 'off' });
  const edit = (spec: object) => preview.api.mergePatch(`${CORE}/services/web`, { spec } as never);
  const dead = { name: 'dead', port: 81, targetPort: 'www' };
  await preview.deploy('web');
  await preview.service('web', { selector: { app: 'wbe' }, type: 'LoadBalancer' });
  expect(await preview.report()).toMatch(/^Not ready: Service default\/web .*\n {2}NoPodSelected: .*\n$/);
  await edit({ selector: { app: 'web' }, ports: [dead] });
  expect(await preview.report()).toMatch(/^Not ready: Service default\/web .*\n {2}TargetPortNotFound/);
  await edit({ ports: [dead, { name: 'live', port: 80, targetPort: 'http' }] });
  expect(await preview.report()).toMatch(/^Warning: Service default\/web\n {2}TargetPortNotFound/);
  await preview.api.mergePatch(`${APPS}/deployments/web`, { spec: { replicas: 0 } });
  expect(await preview.report(60)).toMatch(/^Not ready: Service.*NoReadyPod/s);
  await preview.ingress('web');
  expect((await preview.report()).match(/Not ready: \w+/g)).toEqual(['Not ready: Ingress']);
});

test('without simulated nodes, a load balancer has no address and nothing is called simulated', async () => {
  const preview = await Preview.start({ simulatedNodes: 0, workloadControllers: true });
  await preview.service('web', { selector: null, type: 'LoadBalancer' });
  expect(await preview.report()).toMatch(/^Warning: Service default\/web\n {2}NoAddress: nothing has given/);
  expect(await readReport((path) => preview.loops.find(path))).not.toHaveProperty('simulated');
});

test('a port name that no Service can reach fails, as does one that a probe lacks', async () => {
  const preview = await Preview.start();
  const ports = [{ name: 'http', containerPort: 8080 }];
  const init = { name: 'init', image: 'i', ports };
  const pods = {
    init: { ...container({ ports: [] }), initContainers: [init] },
    probed: container({ readinessProbe: { httpGet: { port: 'htpp' } } }),
    sidecar: { ...container({ ports: [] }), initContainers: [{ ...init, restartPolicy: 'Always' }] },
    udp: container({ ports: [{ ...ports[0], protocol: 'UDP' }] }),
  };
  for (const [name, pod] of Object.entries(pods))
    await Promise.all([preview.deploy(name, pod), preview.service(name), preview.ingress(name)]);
  expect(await preview.report()).toMatchInlineSnapshot(`
    "Not ready: Deployment default/probed (0 of 1 ready)
      Unhealthy: a probe of container c names the port "htpp", which the container does not declare
    Not ready: Ingress default/init (does not answer)
      TargetPortNotFound: port 80 of the Service "init" leads to the targetPort "http", but the pods of Deployment init declare no port. Correct targetPort, or the container's ports
    Not ready: Ingress default/probed (does not answer)
      NoReadyPod: the Service "probed" has no ready pod, because Deployment probed is failing
    Not ready: Ingress default/udp (does not answer)
      TargetPortNotFound: port 80 of the Service "udp" leads to the targetPort "http", but the pods of Deployment udp declare it for UDP, not TCP. Correct targetPort, or the container's ports
    "
  `);
});

test('a remedy names the likely workload or Service, and none that merely has the same key', async () => {
  const preview = await Preview.start();
  for (const name of ['api', 'shop']) await preview.deploy(name);
  const selectors = { a: { app: 'sohp' }, b: { name: 'shop' }, c: { app: 'database' } };
  for (const [name, selector] of Object.entries(selectors)) await preview.service(name, { selector });
  for (const name of ['d', 'e', 'storefront']) await preview.service(name, { selector: { app: 'shop' } });
  await preview.ingress('store-front');
  expect(await preview.report()).toMatchInlineSnapshot(`
    "Not ready: Ingress default/store-front (does not answer)
      ServiceNotFound: the Service "store-front" does not exist. Create it, or correct the name: the namespace default has storefront, a, b, c, d and more
    Warning: Service default/a
      NoPodSelected: the selector app=sohp of the Service "a" matches no pod. The pods of Deployment shop have app=shop: correct the selector or those labels
    Warning: Service default/b
      NoPodSelected: the selector name=shop of the Service "b" matches no pod. The pods of Deployment shop have no label name: correct the selector or those labels
    Warning: Service default/c
      NoPodSelected: the selector app=database of the Service "c" matches no pod. Correct the selector, or deploy the workload
    "
  `);
});

const STORES = '/apis/example.com/v1/namespaces/default/stores';

async function withStores(settings = {}): Promise<Preview> {
  const preview = await Preview.start(settings);
  const scale = { specReplicasPath: '.spec.replicas', statusReplicasPath: '.status.replicas' };
  const schema = { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } };
  await preview.api.create('/apis/apiextensions.k8s.io/v1/customresourcedefinitions', {
    metadata: { name: 'stores.example.com' },
    spec: {
      group: 'example.com',
      scope: 'Namespaced',
      names: { plural: 'stores', kind: 'Store' },
      versions: [{ name: 'v1', served: true, storage: true, schema, subresources: { scale } }],
    },
  });
  await preview.service('web');
  await preview.ingress('web');
  return preview;
}

const store = (name: string, spec = {}) => ({ apiVersion: 'example.com/v1', kind: 'Store', metadata: { name }, spec });

test('on simulated nodes, the pods that only an operator would create fail no URL', async () => {
  const preview = await withStores();
  const failed = /^Not ready: Ingress default\/web \(does not answer\)\n {2}NoPodSelected/;
  expect(await preview.report()).toMatch(failed);
  await preview.api.create(STORES, store('web'));
  expect(await preview.report()).toMatchInlineSnapshot(`
    "Warning: Service default/web
      NoOperator: the Service "web" selects no pod, because no operator has handled Store web. None runs on simulated nodes: test it with --nodes
    "
  `);
  await preview.api.mergePatch(`${STORES}/web`, { spec: { template: { metadata: { labels: { app: 'wbe' } } } } });
  expect(await preview.report()).toMatch(failed);
  await preview.api.create(STORES, store('other', { template: { metadata: { labels: { app: 'web' } } } }));
  expect(await preview.report()).toMatch(/^Warning: .*handled Store other/s);
  await preview.api.mergePatch(`${STORES}/other`, { status: { replicas: 1 } });
  expect(await preview.report()).toMatch(failed);
  expect(await preview.loops.outbox()).toEqual([]);
});

test('a version that cannot be converted neither ends the report nor hides the stored one', async () => {
  const preview = await withStores();
  await preview.api.create(STORES, store('web'));
  const crd = '/apis/apiextensions.k8s.io/v1/customresourcedefinitions/stores.example.com';
  const [stored] = objects(at(await preview.api.get(crd), 'spec', 'versions'));
  const clientConfig = { service: { namespace: 'default', name: 'web', port: 80 } };
  await preview.api.mergePatch(crd, {
    spec: {
      versions: [stored!, { ...stored, name: 'alpha', storage: false }],
      conversion: { strategy: 'Webhook', webhook: { conversionReviewVersions: ['v1'], clientConfig } },
    },
  });
  await expect(preview.api.get(STORES.replace('v1', 'alpha'))).rejects.toThrow(/conversion/);
  expect(await preview.report()).toMatch(/^Warning: .*handled Store web/s);
});

test('on other nodes, an operator gets ten minutes to handle its resource', async () => {
  const preview = await withStores({ simulatedNodes: 0, workloadControllers: true });
  await preview.api.mergePatch('/apis/networking.k8s.io/v1/namespaces/default/ingresses/web/status', {
    status: { loadBalancer: { ingress: [{ ip: '192.0.2.1' }] } },
  });
  await preview.api.create(STORES, store('web'));
  expect(await preview.report(590)).toMatch(/^Not ready: .*still starting\)\n {2}NoOperator/);
  expect(await preview.report(20)).toMatch(/^Not ready: .*answer\)\n {2}NoOperator: .*Install that operator/);
});
