import { readFileSync } from 'node:fs';
import type { ServerResponse } from 'node:http';
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { mockServer, register, startAgent } from '../support/agents.ts';
import { audit, button, go, link, row, sees, visit } from './browser.ts';
import { grant, resources, startServer } from './server.ts';

const CORE = '/api/v1/namespaces/default';
const APPS = '/apis/apps/v1/namespaces/default';
const MARKUP = '<img src=x onerror=alert(1)><script>alert(2)</script>';

const server = await startServer();
const admin = await server.create('shop', '--simulated-nodes=2');

async function open(route: string, ...flags: string[]) {
  const visited = await visit(await server.link(...flags));
  await visited.page.waitForURL(/#\/clusters/);
  await go(visited.page, `/clusters/${route}`);
  return visited;
}

const yamlOf = (page: Page) => page.getByRole('region', { name: 'YAML' }).innerText();
const injected = (page: Page) => page.locator('#app img, #app script').count();

function workload(name: string, spec: object = {}, pod: object = {}) {
  const labels = { app: name };
  const template = {
    metadata: { labels },
    spec: { containers: [{ name: 'main', image: `example.com/${name}:1.4` }], ...pod },
  };
  return { metadata: { name }, spec: { selector: { matchLabels: labels }, template, ...spec } };
}

test('workloads show their rollout live, and lead to their pods and events', async () => {
  const { page } = await open('shop/workloads');
  await sees(page, 'No workloads in this cluster');
  await audit(page, 'workloads-empty');
  await admin.json('POST', `${APPS}/deployments`, workload('web', { replicas: 3 }));
  await admin.json('POST', `${APPS}/deployments`, workload('gpu', {}, { nodeSelector: { gpu: 'yes' } }));
  await admin.json('POST', `${APPS}/statefulsets`, workload('db'));
  await admin.json('POST', `${APPS}/daemonsets`, workload('logs'));
  await admin.json(
    'POST',
    '/apis/batch/v1/namespaces/default/jobs',
    workload('migrate', { selector: undefined }, { restartPolicy: 'Never' }),
  );
  for (const [name, text] of Object.entries({
    web: /Available\s+3\/3/,
    gpu: /Failing 0 of 1 available\s+Unschedulable/,
    db: /Available\s+1\/1/,
    logs: /Available\s+2\/2/,
    migrate: /Complete/,
  }))
    await expect.poll(() => row(page, `/${name}:`).innerText()).toMatch(text);
  await audit(page, 'workloads');

  await link(page, 'web').click();
  await expect.poll(() => row(page, 'Running').count()).toBe(3);
  await admin.json('PATCH', `${APPS}/deployments/web`, { spec: { replicas: 2 } });
  await sees(page, '2/2');
  await expect.poll(() => page.locator('tbody tr').count()).toBe(2);
  await audit(page, 'workload');
  await link(page.getByRole('navigation', { name: 'View' }), 'Events').click();
  await row(page, 'ScalingReplicaSet').first().waitFor();

  await link(page.getByRole('navigation', { name: 'Cluster' }), 'Pods').click();
  await row(page, 'db-0').waitFor();
  await audit(page, 'pods');
  await link(page, 'db-0').click();
  await sees(page, /This pod is simulated/);
  await audit(page, 'logs-simulated');
});

test('events are live, can be filtered, link to their object, and stay text', async () => {
  const { page } = await open('shop/events');
  await page.getByRole('searchbox').waitFor();
  await admin.json('POST', `${CORE}/configmaps`, { metadata: { name: 'notes', annotations: { note: MARKUP } } });
  const involvedObject = { apiVersion: 'v1', kind: 'ConfigMap', namespace: 'default', name: 'notes' };
  await admin.json('POST', `${CORE}/events`, {
    metadata: { name: 'a' },
    involvedObject,
    type: 'Warning',
    reason: '<b>Odd',
    message: MARKUP,
  });
  await sees(page.locator('tbody tr').first(), MARKUP);
  await audit(page, 'events');
  await page.getByLabel('Warnings only').check();
  await expect.poll(() => page.locator('tbody tr').filter({ hasNotText: 'Warning' }).count()).toBe(0);
  await row(page, MARKUP).waitFor();
  expect(await injected(page)).toBe(0);
  await link(page, 'ConfigMap/notes').click();
  await expect.poll(() => yamlOf(page)).toContain(MARKUP);
  expect(await injected(page)).toBe(0);
});

test('a custom resource is found, listed with its own columns, and shown as live, exact YAML', async () => {
  const version = {
    name: 'v1',
    served: true,
    storage: true,
    schema: { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } },
    additionalPrinterColumns: [
      { name: 'Color', type: 'string', jsonPath: '.spec.color' },
      { name: 'Age', type: 'integer', jsonPath: '.rows[0]' },
      { name: 'Made', type: 'date', jsonPath: '.metadata.creationTimestamp' },
    ],
  };
  await admin.json('POST', '/apis/apiextensions.k8s.io/v1/customresourcedefinitions', {
    metadata: { name: 'tables.example.com' },
    spec: {
      group: 'example.com',
      scope: 'Namespaced',
      names: { plural: 'tables', kind: 'Table' },
      versions: [version],
    },
  });
  const path = '/apis/example.com/v1/namespaces/default/tables';
  await expect.poll(() => admin.text('GET', path)).toContain('TableList');
  const { page } = await open('shop/resources');
  await link(page, 'Table').waitFor();
  await audit(page, 'resources');
  await page.getByRole('searchbox').fill('example');
  await link(page, 'Table').click();
  await sees(page, 'No tables in this cluster');
  const body =
    '{"apiVersion":"example.com/v1","kind":"Table","metadata":{"name":"oak"},"rows":[1],"spec":{"color":"no","n":9007199254740993}}';
  await admin.transfer('POST', path, { body: Buffer.from(body), headers: { 'content-type': 'application/json' } });
  await sees(row(page, 'oak'), /^no$/);
  await sees(row(page, 'oak'), /^1$/);
  const made = row(page, 'oak').locator('time');
  const first = await made.textContent();
  await expect.poll(() => made.textContent()).not.toBe(first);
  await admin.json('POST', '/api/v1/namespaces', { metadata: { name: 'later' } });
  await page.getByLabel('Namespace', { exact: true }).selectOption('later');
  await sees(page, 'No tables in namespace later');
  await page.getByLabel('Namespace', { exact: true }).selectOption('default');
  await link(page, 'oak').waitFor();
  await audit(page, 'custom-resources');
  await link(page, 'oak').click();
  await expect.poll(() => yamlOf(page)).toContain('color: "no"\n  "n": 9007199254740993');
  await admin.json('PATCH', `${path}/oak`, { spec: { color: 'red' } });
  await expect
    .poll(async () => parse(await yamlOf(page)))
    .toMatchObject({ kind: 'Table', rows: [1], spec: { color: 'red' } });
  await page.reload();
  await sees(page, 'color:');
  await audit(page, 'yaml');
  await admin.json('DELETE', `${path}/oak`);
  await sees(page, 'This Table does not exist');
});

test('a name with the characters of URLs and selectors is linked to', async () => {
  const name = `<i>"a, b=c"?#&\\ü`;
  await admin.json('POST', '/apis/rbac.authorization.k8s.io/v1/clusterroles', { metadata: { name } });
  const { page } = await open('shop/resources/rbac.authorization.k8s.io/v1/clusterroles?q=b%3Dc');
  await link(page, name).click();
  expect(parse(await yamlOf(page)).metadata.name).toBe(name);
});

test("a Secret's values, and their copy in an annotation, are not in the page until asked for", async () => {
  const annotations = { 'kubectl.kubernetes.io/last-applied-configuration': '{"stringData":{"password":"hunter2"}}' };
  for (const name of ['db', 'mail'])
    await admin.json('POST', `${CORE}/secrets`, {
      metadata: { name, annotations },
      stringData: { password: 'hunter2' },
    });
  const { page } = await open('shop/resources/core/v1/secrets');
  const leaks = async () => /hunter2|aHVudGVyMg/.test(await page.content());
  await link(page, 'db').waitFor();
  expect(await leaks()).toBe(false);
  await link(page, 'db').click();
  await sees(page, 'password: (hidden)');
  expect(await leaks()).toBe(false);
  await audit(page, 'secret');
  await button(page, 'Reveal values').click();
  await sees(page.getByRole('region', { name: 'Decoded values' }), 'hunter2');
  await audit(page, 'secret-revealed');
  await go(page, '/clusters/shop/resources/core/v1/secrets/mail?namespace=default');
  await button(page, 'Reveal values').waitFor();
  expect(await leaks()).toBe(false);
});

test("a user has the console's pages as far as RBAC allows, and is told what to do elsewhere", async () => {
  await grant(
    admin,
    'ann',
    [
      { apiGroups: ['apps'], resources: ['deployments'], verbs: ['list'] },
      { apiGroups: [''], resources: ['configmaps'], verbs: ['get'] },
    ],
    'default',
  );
  await admin.json('POST', `${APPS}/deployments`, workload('anns'));
  const { page, expectErrors } = await open('shop', '--cluster=shop', '--user=ann');
  expectErrors(/403/);
  await sees(page, 'cannot list resource "pods" in API group "" in the namespace "default"');
  await audit(page, 'forbidden');
  await link(page, 'Replicas and cost').click();
  await sees(page, 'cannot get path "/gunwale/overview"');
  await link(page, 'Workloads').click();
  await link(page, 'anns').waitFor();
  await sees(page, 'StatefulSets are left out');
  await go(page, '/clusters/shop/resources/core/v1/configmaps/kube-root-ca.crt?namespace=default');
  await expect.poll(() => yamlOf(page)).toContain('BEGIN CERTIFICATE');
});

test("a node shows its tunnel, and its pod's log is followed as text", async () => {
  const metal = await server.create('metal');
  const agent = await startAgent(
    resources,
    (await server.run('node', 'token', 'metal', '--node=one')).split(' ').slice(1),
  );
  let log: ServerResponse | undefined;
  const kubelet = await mockServer(resources, { ca: readFileSync(join(agent.dir, 'ca.crt')) }, (request, response) => {
    if (request.url!.includes('previous')) return void response.end('the run before\n');
    log = response;
    response.write(`\u001b[32mlistening\u001b[0m on :8080\n${MARKUP}\n`);
  });
  await register({ json: (path, { body }) => metal.json('POST', path, body) }, agent, 'one', kubelet.port);
  const { page, expectErrors } = await open('metal/resources/core/v1/pods/one?namespace=default');
  const output = page.getByRole('region', { name: 'Log' });
  await sees(output, 'listening on :8080');
  log!.write('a later line\n');
  await sees(output, `${MARKUP}\na later line`);
  expect(await injected(page)).toBe(0);
  await audit(page, 'logs');
  log!.end(`${'filler\n'.repeat(100_000)}the last line\n`);
  await sees(page, 'The log has ended');
  const text = (await output.textContent())!;
  expect([text.length, text.endsWith('the last line\n')]).toEqual([500_000, true]);
  const containerStatuses = [{ name: 'main', state: { running: {} } }];
  const before = log;
  await metal.json('PATCH', `${CORE}/pods/one/status`, { status: { containerStatuses } });
  await expect.poll(() => log !== before).toBe(true);
  // While the container runs, the log outlasts the console's credential.
  const followed = log;
  expectErrors(/401/, /net::ERR_/);
  await server.run('cluster', 'revoke', 'metal', '--user=console:gunwale:operator');
  await expect.poll(() => log !== followed).toBe(true);
  log!.write('with a new credential\n');
  await sees(output, 'with a new credential');
  await page.getByLabel('Previous run').check();
  await sees(output, 'the run before');

  await link(page, 'Nodes').click();
  await sees(row(page, 'one'), /^Connected$/);
  await audit(page, 'nodes');
  await agent.stop();
  await page.reload();
  await sees(row(page, 'one'), 'Disconnected');
  await sees(page, 'Check its agent');
});
