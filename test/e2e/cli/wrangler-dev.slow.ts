/** Plain `npx wrangler dev` in a fresh clone. The tests build on each other. */

import { once } from 'node:events';
import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { get } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { freePort } from '../../support/ports.ts';
import { copyCheckout, kubectlIn, PATH } from './checkout.ts';
import { gunwale, launch, outputOf } from './run.ts';

const folder = mkdtempSync(join(tmpdir(), 'gunwale dev '));
const read = (path: string): string => readFileSync(join(folder, path), 'utf8');
const kubectl = (...args: string[]): Promise<string> => kubectlIn(folder, '.gunwale/dev/kubeconfig', ...args);
const run = (...command: string[]): Promise<string> => outputOf(launch(command, folder, { PATH }));
const cluster = (...args: string[]): Promise<string> => outputOf(gunwale(['cluster', ...args], folder));

beforeAll(() => copyCheckout(folder));
afterAll(() => rmSync(folder, { recursive: true, force: true }));

function serve(...command: string[]): Promise<string> {
  const running = launch(command, folder, { PATH });
  onTestFinished(async () => void (await running.stop()));
  return running.printed('Ready on');
}

async function consolePage(port: number, headers: Record<string, string> = {}): Promise<IncomingMessage> {
  const outgoing = get(`https://localhost:${port}/console/`, { headers, rejectUnauthorized: false });
  const [response] = (await once(outgoing, 'response')) as [IncomingMessage];
  return response.resume();
}

test('the first run names a kubeconfig that works, watches stream, and clusters can be created', async () => {
  const printed = await serve('npx', 'wrangler', 'dev');
  expect(printed).toContain('.gunwale/dev/kubeconfig');
  expect(printed).not.toContain('To manage this cluster');
  expect(await kubectl('create', 'configmap', 'plain')).toContain('created');
  expect(await cluster('list')).toMatch(/^default .* 1\.36$/m);
  expect(
    await outputOf(gunwale(['doctor', '--kubeconfig=.gunwale/dev/operator.kubeconfig', '--timeout=1m'], folder)),
  ).toMatch(/^ok +watch.*^ok +console/ms);
  await cluster('create', 'second');
  writeFileSync(join(folder, '.gunwale/second'), await cluster('kubeconfig', 'second'));
  expect(await kubectlIn(folder, '.gunwale/second', 'create', 'configmap', 'plain')).toContain('created');
});

test('npm run dev shares the keys, keeps its own objects and passes text through unchanged', async () => {
  const token = read('.gunwale/dev/token');
  writeFileSync(join(folder, '.gunwale/tokens.csv'), "secret,o'brien #$HOME,1\n");
  await serve('npm', 'run', 'dev', '--', `--port=${await freePort(3)}`, '--token-auth-file=.gunwale/tokens.csv');
  expect(await kubectl('get', 'configmaps', `--token=${token}`)).not.toContain('plain');
  expect(await kubectl('auth', 'whoami', '--token=secret')).toContain("o'brien #$HOME");
  expect(await cluster('create', 'second')).toContain('is ready');
});

test("a run with --port finds the data again and keeps the user's variables", async () => {
  appendFileSync(join(folder, '.dev.vars'), 'MINE=1\n');
  await serve('npx', 'wrangler', 'dev', '--port', String(await freePort()));
  expect(await kubectl('get', 'configmaps')).toContain('plain');
  expect(read('.dev.vars').match(/^\w+(?==)/gm)).toEqual([
    'GUNWALE_CONFIG',
    'GUNWALE_ROOT_KEY',
    'GUNWALE_LOCAL_FETCH',
    'GUNWALE_URL',
    'GUNWALE_INGRESS_DOMAIN',
    'MINE',
  ]);
  expect(await cluster('delete', 'second')).toContain('is deleted');
});

test.each([
  ['npx', 'wrangler', 'dev'],
  ['npm', 'run', 'dev', '--'],
])('after a deploy, %s %s %s says how commands reach its cluster', async (...command) => {
  const deployed = join(folder, '.gunwale/operator.kubeconfig');
  writeFileSync(deployed, read('.gunwale/dev/operator.kubeconfig').replace(/https:\S+/, 'https://127.0.0.1:1'));
  onTestFinished(() => rmSync(deployed));
  const printed = await serve(...command, `--port=${await freePort(3)}`);
  const flag = /give gunwale commands (--data .*)\. Without/.exec(printed)![1];
  expect(await run('sh', '-c', `src/cli/gunwale.mjs cluster list ${flag}`)).toMatch(/^default /m);
});

test("the console has its headers, and is not served on an application's host", async () => {
  const port = await freePort();
  await serve('npx', 'wrangler', 'dev', '--port', String(port));
  const { headers } = await consolePage(port);
  expect(headers['content-security-policy']).toContain("default-src 'none'");
  expect((await consolePage(port, { 'if-none-match': headers.etag! })).statusCode).toBe(304);
  expect((await consolePage(port, { host: `app.ingress.localhost:${port}` })).statusCode).toBe(404);
});

test('no development key is in an upload or visible to git', async () => {
  await run('npx', 'wrangler', 'deploy', '--dry-run', '--outfile=build/upload');
  await run('npm', 'run', 'deploy', '--', '--dry-run', '--data=unused', '--outdir=build/out');
  const secrets = [
    read('.gunwale/dev/token'),
    read('.gunwale/dev/root.key').trim(),
    read('.gunwale/dev/pki/ca.key').split('\n')[2],
    JSON.parse(read('.gunwale/dev/pki/service-account.json'))[0].privateJwk.d,
  ];
  const found = (path: string): number => secrets.filter((secret) => read(path).includes(secret)).length;
  expect(['.dev.vars', 'build/upload', 'build/out/worker.js'].map(found)).toEqual([4, 0, 0]);
  expect(await run('git', 'status', '--porcelain', '--', ':!.home', ':!node_modules')).toBe('');
});

test("the user's own GUNWALE_CONFIG replaces the generated one", async () => {
  appendFileSync(join(folder, '.dev.vars'), 'GUNWALE_CONFIG={}\n');
  await outputOf(launch([process.execPath, 'src/local/wrangler-build.mjs'], folder, { WRANGLER_COMMAND: 'dev' }));
  expect(read('.dev.vars')).toBe('MINE=1\nGUNWALE_CONFIG={}\n');
});
