import { hash } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import type { Page } from 'playwright-core';
import { expect, test } from 'vitest';
import { CLUSTERS_PATH } from '../../src/apiserver/tenants/cluster-resource.ts';
import { projectFile } from '../../src/local/project.ts';
import { launch, outputOf } from '../e2e/cli/run.ts';
import { startLocalCluster } from '../support/local-cluster.ts';
import { temporaryFolder } from '../support/temporary.ts';
import { audit, button, go, link, row, sees, visit } from './browser.ts';
import { grant, startServer } from './server.ts';

const server = await startServer();
await server.create('shop');
await server.create('other');

const heading = (page: Page, name: string) => page.getByRole('heading', { level: 1, name, exact: true }).waitFor();
const tokenIn = async (page: Page): Promise<string> =>
  JSON.parse(await page.evaluate<string>('sessionStorage.getItem("gunwale-session")')).token;

async function enter(page: Page, token: string): Promise<void> {
  await page.getByLabel('Token').fill(token);
  await page.keyboard.press('Enter');
}

test('a browser at the bare host gets the console: one small file, with a strict policy', async () => {
  const { page } = await visit('about:blank');
  const requests: string[] = [];
  page.on('request', (request) => requests.push(request.url()));
  const response = (await page.goto(server.url))!;
  await heading(page, 'Sign in');
  expect(requests).toEqual([`${server.url}/`, `${server.url}/console/`]);
  expect(gzipSync(await response.body()).length).toBeLessThan(150_000);
  expect(response.headers()['content-security-policy']).toMatch(/^default-src 'none'; script-src 'sha256-[^' ]+';/);
  expect(response.headers()['content-security-policy']).not.toMatch(/unsafe|\*/);
  await audit(page, 'sign-in');

  await link(page, 'Install the client').click();
  await sees(page, hash('sha256', readFileSync(projectFile('build/assets/client/gunwale.cjs'))));
  await audit(page, 'client');
});

test('a link signs in once; the session survives a reload, reaches new tabs, and ends everywhere at sign-out', async () => {
  const url = await server.link();
  const { page } = await visit(url);
  await heading(page, 'Clusters');
  expect(page.url()).toBe(`${server.url}/console/#/clusters`);
  await page.reload();
  await link(page, 'shop').waitFor();
  const tab = await page.context().newPage();
  await tab.goto(`${server.url}/clusters/shop`);
  await link(tab, 'Pods').click();
  await sees(tab, 'No pods in this cluster');
  expect(await server.run('cluster', 'credentials', 'shop')).toContain('console:gunwale');
  expect(await page.evaluate('[localStorage.length, document.cookie]')).toEqual([0, '']);

  const second = await visit(url);
  second.expectErrors(/401/);
  await heading(second.page, 'This link no longer works');
  await audit(second.page, 'link-used');

  const token = await tokenIn(page);
  await button(page, 'Sign out').click();
  for (const each of [page, tab]) await heading(each, 'Sign in');
  expect(await tab.evaluate('sessionStorage.length')).toBe(0);
  await expect.poll(() => server.client('system', token).text('GET', '/api').catch(String)).toContain('401');
  expect(await server.run('cluster', 'credentials', 'shop')).not.toContain('console:');
});

test('a link leads to its page; a new tab takes a session that may see its own; a signed-out tab stays so', async () => {
  const { page: operator } = await visit(await server.link());
  await heading(operator, 'Clusters');
  const open = async (url: string): Promise<Page> => {
    const tab = await operator.context().newPage();
    await tab.goto(url);
    return tab;
  };
  const guest = await open(await server.link('--cluster=shop', `--page=${server.url}/console/#/clusters/shop/nodes`));
  await sees(guest, 'No nodes');
  await sees(await open(`${server.url}/clusters/other`), 'gunwale:operator');
  await button(guest, 'Sign out').click();
  await sees(await open(`${server.url}/console/`), 'gunwale:operator');
  await heading(guest, 'Sign in');
});

test.each([
  ['--expires=25h', '--expires may be at most 24h'],
  ['--page=workloads', 'what follows "#"'],
  ['--user=ann', 'need --cluster'],
  ['--cluster=absent', '"absent" not found'],
])('gunwale console %s says what is wrong', (flag, message) => expect(server.link(flag)).rejects.toThrow(message));

test('over HTTP/1.1, with its six connections, two tabs of workloads are live', async () => {
  const plain = await startServer('--disable-http2-serving');
  const { page } = await visit(await plain.link('--page=/clusters/default/workloads'));
  await sees(page, 'No workloads');
  const tab = await page.context().newPage();
  await tab.goto(page.url());
  await sees(tab, 'No workloads');
  const template = { spec: { restartPolicy: 'Never', containers: [{ name: 'a', image: 'a' }] } };
  const admin = plain.client('default', (await plain.issue('default')).token);
  await admin.json('POST', '/apis/batch/v1/namespaces/default/jobs', {
    metadata: { name: 'once' },
    spec: { template },
  });
  for (const each of [page, tab]) await link(each, 'once').waitFor();
});

test('at a terminal, the command opens the link', async () => {
  const folder = temporaryFolder();
  writeFileSync(join(folder, 'browser'), '#!/bin/sh\nprintf %s "$1" > tmp && mv tmp opened\n', { mode: 0o755 });
  const env = {
    BROWSER: join(folder, 'browser'),
    GUNWALE_KUBECONFIG: server.operatorKubeconfig,
    NODE: process.execPath,
    CLI: projectFile('src/cli/gunwale.mjs'),
  };
  const output = await outputOf(launch(['script', '-qec', '"$NODE" "$CLI" console', '/dev/null'], folder, env));
  await expect.poll(() => existsSync(join(folder, 'opened'))).toBe(true);
  expect(output.split('\r\n')).toContain(readFileSync(join(folder, 'opened'), 'utf8'));
});

test('a token signs in and leads on to the page that was asked for; bad input says why', async () => {
  const { page, expectErrors } = await visit(`${server.url}/console/#/clusters/shop/events`);
  expectErrors(/40[14].*selfsubjectreviews/);
  expect(await page.getByLabel('Cluster').inputValue(), 'a link does not choose who gets the token').toBe('');
  await page.getByLabel('Cluster').fill('shop');
  await enter(page, 'two wörds');
  await sees(page, 'Paste only the token');
  const { token } = await server.issue('other');
  await enter(page, token);
  await sees(page, 'Cluster shop does not accept this token');
  await page.getByLabel('Cluster').fill('absent');
  await page.keyboard.press('Enter');
  await sees(page, 'There is no cluster named absent');
  await page.getByLabel('Cluster').fill('shop');
  await enter(page, ` ${(await server.issue('shop')).token} `);
  await sees(page, 'No events');
});

test("the operator's token goes only to system, whatever the link names", async () => {
  const { page } = await visit(`${server.url}/console/#/clusters/shop/nodes`);
  const { authorization } = server.system.target;
  const clusters = new Set<string>();
  page.on('request', (request) => {
    if (request.headers().authorization === authorization) clusters.add(new URL(request.url()).pathname.split('/')[2]!);
  });
  await enter(page, authorization!);
  await sees(page, 'No nodes');
  expect([...clusters]).toEqual(['system']);
});

test("a tenant's user sees that cluster alone, and a crafted link takes their token nowhere else", async () => {
  const kubeconfig = join(temporaryFolder(), 'kubeconfig');
  writeFileSync(kubeconfig, await server.run('cluster', 'kubeconfig', 'shop'));
  const { page } = await visit(await server.link('--kubeconfig', kubeconfig));
  const paths: string[] = [];
  page.on('request', (request) => paths.push(new URL(request.url()).pathname));
  await sees(page, 'No workload is failing');
  expect(await page.getByRole('button').allTextContents()).not.toContain('Delete');
  await audit(page, 'tenant');
  await go(page, '/clusters');
  await page.waitForURL(/#\/clusters\/shop$/);
  await go(page, '/clusters/other');
  await sees(page, 'This link is for another cluster');
  await go(page, '/clusters/shop/resources/%2E%2E/%2E%2E/other');
  await sees(page, '".." is not a valid name');
  expect(paths.filter((path) => !path.startsWith('/clusters/shop/'))).toEqual([]);
});

test('an owner starts with an empty list, and then sees only their own clusters', async () => {
  const { page, expectErrors } = await visit(await server.link('--cluster=system', '--user=ci'));
  expectErrors(/403/);
  await sees(page, 'Ask the operator for permission');
  await grant(server.system, 'ci', [
    { apiGroups: ['tenancy.gunwale.dev'], resources: ['clusters'], verbs: ['create'] },
  ]);
  await button(page, 'Try again').click();
  await sees(page, 'You have no clusters yet');
  await audit(page, 'clusters-empty');
  const body = { apiVersion: 'tenancy.gunwale.dev/v1', kind: 'Cluster', metadata: { name: 'pr-7' } };
  await server.client('system', await tokenIn(page)).json('POST', CLUSTERS_PATH, body);
  await row(page, 'Ready').waitFor();
  expect(await page.locator('td.name').allTextContents()).toEqual(['pr-7']);
  await link(page, 'pr-7').click();
  await sees(page, 'No workload is failing');
  await go(page, '/clusters/shop');
  await sees(page, 'This cluster does not exist');
  await audit(page, 'cluster-absent');
});

test('a revoked session says so, and its page returns when a new link is opened', async () => {
  const { page, expectErrors } = await visit(await server.link('--cluster=other'));
  expectErrors(/401/);
  await link(page, 'Events').click();
  await sees(page, 'No events');
  await server.run('cluster', 'revoke', 'other', '--all');
  await sees(page, 'Your session has expired or was revoked');
  await audit(page, 'expired');
  await (await page.context().newPage()).goto(await server.link('--cluster=other'));
  await sees(page, 'No events');
});

test('a session ends at its time', async () => {
  const { page, expectErrors } = await visit(await server.link('--expires=2s'));
  expectErrors(/401/);
  await sees(page, 'Your session has expired');
  expect(await page.evaluate('sessionStorage.length')).toBe(0);
});

test('without the server the list stays, says so, and catches up afterwards', async () => {
  const { page, expectErrors } = await visit(await server.link());
  expectErrors(/net::ERR_/, /50[03]/);
  await link(page, 'shop').waitFor();
  const { port } = server.local.run();
  await server.local.stop();
  await sees(page.getByRole('alert'), 'Disconnected');
  expect(await link(page, 'shop').count()).toBe(1);
  await audit(page, 'disconnected');
  server.local = await startLocalCluster(['--port', String(port)], server.local.folder);
  await server.create('later');
  await link(page, 'later').waitFor();
  await page.getByRole('alert').waitFor({ state: 'detached' });
});

test('a slow response shows that it is loading, and the theme can be chosen', async () => {
  const { page } = await visit(await server.link());
  await link(page, 'shop').waitFor();
  const { promise: released, resolve } = Promise.withResolvers<void>();
  await page.route('**/api/v1/pods?*', (route) => released.then(() => route.continue()));
  await link(page, 'shop').click();
  await link(page, 'Overview').waitFor();
  await sees(page, 'Loading…');
  await audit(page, 'loading');
  resolve();
  await button(page, 'Use dark theme').click();
  await sees(page, 'No workload is failing');
  await page.unrouteAll();
  await page.reload();
  expect(await page.evaluate('getComputedStyle(document.body).colorScheme')).toBe('dark');
});
