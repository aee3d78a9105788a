import type { Page } from 'playwright-core';
import { expect, test } from 'vitest';
import type { Client } from '../../src/cli/shared/client.ts';
import { gunwale } from '../support/agents.ts';
import { audit, button, link, row, sees, visit } from './browser.ts';
import { startServer } from './server.ts';

const server = await startServer();
const region = (page: Page, name: string) => page.getByRole('region', { name, exact: true });

function deploy(admin: Client, namespace: string, name: string, pod: object = {}, annotations = {}) {
  const labels = { app: name };
  const template = {
    metadata: { labels, annotations },
    spec: { containers: [{ name: 'main', image: `example.com/${name}:1.4` }], ...pod },
  };
  return admin.json('POST', `/apis/apps/v1/namespaces/${namespace}/deployments`, {
    metadata: { name },
    spec: { replicas: 2, selector: { matchLabels: labels }, template },
  });
}

async function preview(name: string): Promise<Client> {
  const admin = await server.create(name, '--simulated-nodes=2', '--ingress=private', '--ttl=1d');
  const backend = { service: { name: 'web', port: { number: 80 } } };
  await deploy(admin, 'default', 'web');
  await admin.json('POST', '/api/v1/namespaces/default/services', {
    metadata: { name: 'web' },
    spec: { selector: { app: 'web' }, ports: [{ port: 80 }] },
  });
  await admin.json('POST', '/apis/networking.k8s.io/v1/namespaces/default/ingresses', {
    metadata: { name: 'web' },
    spec: {
      ingressClassName: 'gunwale',
      rules: [{ host: 'shop.example', http: { paths: [{ path: '/', pathType: 'Prefix', backend }] } }],
    },
  });
  return admin;
}

const [, broken] = await Promise.all([preview('pr-41'), preview('pr-42')]);
await deploy(broken, 'default', 'worker', {}, { 'gunwale.dev/simulate': 'oom' });
await deploy(broken, 'default', 'trainer', { nodeSelector: { gpu: 'yes' } });
await broken.json('POST', '/apis/networking.k8s.io/v1/namespaces/default/ingresses', {
  metadata: { name: 'admin' },
  spec: { ingressClassName: 'nginx', rules: [{ host: 'admin.example' }] },
});

test('a healthy preview opens on its URL', async () => {
  const { page } = await visit(await server.link('--page=/clusters/pr-41'));
  await sees(page, 'No workload is failing');
  await link(region(page, 'URLs'), await server.run('cluster', 'check', 'pr-41', '--urls')).waitFor();
  await sees(region(page, 'Simulation'), 'No container runs');
  await audit(page, 'overview-healthy');
});

test('a URL that leads to no pod is red, and a workload that waits is not', async () => {
  const admin = await preview('pr-44');
  await deploy(admin, 'default', 'queued', { schedulingGates: [{ name: 'example.com/queue' }] });
  const { page } = await visit(await server.link('--page=/clusters/pr-44'));
  await sees(region(page, 'Waiting'), '1 workload is waiting');
  await sees(page, 'No workload is failing');
  await admin.json('PATCH', '/api/v1/namespaces/default/services/web', { spec: { selector: { app: 'wbe' } } });
  await sees(page, '1 Ingress is not ready');
  await sees(region(page, 'Readiness'), 'the selector app=wbe of the Service "web" matches no pod');
  await sees(page, '1 Ingress is failing');
  await audit(page, 'overview-no-pod');
});

test('a broken preview shows in the list, says what the command says, and leads to the pod', async () => {
  const { page } = await visit(await server.link());
  await sees(row(page, 'pr-42'), '2 workloads are failing');
  await sees(row(page, 'pr-41'), 'Ready');
  expect(await server.run('cluster', 'list')).toMatch(/^pr-41 .* - *\npr-42 .* failing/m);
  await audit(page, 'clusters-failing');
  await link(page, 'pr-42').click();
  await sees(page, '2 workloads are not ready');
  const { notReady, warnings } = JSON.parse((await gunwale(server, 'cluster', 'check', 'pr-42', '-ojson')).stdout);
  const lines = [...notReady.flatMap(({ causes }: { causes: string[] }) => causes), warnings[0].message];
  expect(lines).toHaveLength(4);
  for (const line of lines) await sees(page, line.split(' no new claims')[0]);
  await audit(page, 'overview-broken');

  await link(page, 'Ingresses').click();
  await sees(row(page, 'admin.example'), 'its class is "nginx"');
  await sees(row(page, 'shop.example'), 'Private');
  await audit(page, 'ingresses-broken');
  await link(page, 'Workloads').click();
  await sees(row(page, 'worker'), 'OOMKilled');
  await audit(page, 'workloads-broken');
  await link(page, 'worker').click();
  await expect.poll(() => region(page, 'State').innerText()).toMatch(/Failing.*12 restarts.*OOMKilled/s);
  await audit(page, 'workload-broken');
  await row(page, 'worker-').first().getByRole('link').click();
  await expect
    .poll(() => region(page, 'State').innerText())
    .toMatch(/CrashLoopBackOff.*6 restarts.*OOMKilled, code 137/s);
  await audit(page, 'pod-broken');
});

test('a user with a role in one namespace lands there, and sees it recover', async () => {
  await broken.json('POST', '/api/v1/namespaces', { metadata: { name: 'team' } });
  await broken.json('POST', '/apis/rbac.authorization.k8s.io/v1/namespaces/team/rolebindings', {
    metadata: { name: 'view' },
    roleRef: { kind: 'ClusterRole', name: 'view' },
    subjects: [{ kind: 'User', name: 'ann' }],
  });
  await deploy(broken, 'team', 'api', {}, { 'gunwale.dev/simulate': 'fail-pull' });
  const { page, expectErrors } = await visit(await server.link('--cluster=pr-42', '--user=ann'));
  expectErrors(/403/);
  await sees(region(page, 'Readiness'), 'ImagePullBackOff');
  await sees(page, /Your session ends in [78]h/);
  expect(await page.locator('main').innerText()).not.toMatch(/worker|trainer|Not checked/);
  await audit(page, 'overview-namespace');
  await broken.json('PATCH', '/apis/apps/v1/namespaces/team/deployments/api', {
    spec: { template: { metadata: { annotations: null } } },
  });
  await sees(page, 'No workload is failing');
});

test("a workload's page has the cause also if it has no pod", async () => {
  await deploy(broken, 'default', 'refused', { serviceAccountName: 'absent' });
  const { spec } = await broken.json('GET', '/apis/apps/v1/namespaces/default/deployments/refused');
  await broken.json('POST', '/apis/apps/v1/namespaces/default/statefulsets', {
    metadata: { name: 'store' },
    spec: { selector: spec.selector, template: spec.template },
  });
  const { page } = await visit(await server.link('--page=/clusters/pr-42'));
  await link(page, 'store').click();
  await expect.poll(() => region(page, 'State').innerText()).toMatch(/Failing.*FailedCreate.*absent/s);
});

test('a new cluster can serve Ingresses, and last for days', async () => {
  const { page } = await visit(await server.link());
  await button(page, 'Create cluster').click();
  await page.getByLabel('Name', { exact: true }).fill('pr-43');
  await page.getByLabel('Time to live').fill('2d');
  await page.getByLabel('Ingresses').selectOption('private');
  await button(page, 'Create').click();
  await sees(page, 'No workload is failing');
  expect((await server.object('pr-43')).spec).toMatchObject({ ttl: '48h', settings: { ingress: 'private' } });
});
