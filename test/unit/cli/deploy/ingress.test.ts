import { Command } from 'commander';
import { expect, test } from 'vitest';
import { generateRootKey } from '../../../../src/apiserver/tenants/root-key.ts';
import { routesIn, type WorkerState } from '../../../../src/cli/deploy/dashboard.ts';
import { declareDeployFlags } from '../../../../src/cli/deploy/flags.ts';
import { sharedParentWarning } from '../../../../src/cli/deploy/ingress.ts';
import { type Inputs, planDeploy } from '../../../../src/cli/deploy/plan.ts';
import { deletedRows, leftRows } from '../../../../src/cli/destroy/listing.ts';
import type { WranglerConfig } from '../../../../src/local/wrangler.ts';

const rootKey = generateRootKey();
const OLD_ASSETS = { directory: 'assets', run_worker_first: ['/*', '!/console/'] };
const SAFE_ASSETS = { directory: 'assets', binding: 'ASSETS', run_worker_first: true };
const APPS = '--ingress-domain apps.test';
const OTHER = { pattern: 'example.test/k8s/*', zone_name: 'example.test' };

function inputsOf(line: string, more: Partial<Inputs> = {}): Inputs {
  const command = new Command().exitOverride().configureOutput({ writeErr: () => {} });
  const flags = declareDeployFlags(command);
  command.parse(line.split(' ').filter(Boolean), { from: 'user' });
  const config = { name: 'gunwale', main: 'worker.ts', assets: OLD_ASSETS };
  return { flags: flags(), config, record: { flags: {} }, rootKey, egressKey: undefined, deployed: undefined, ...more };
}

const plan = async (line: string, more?: Partial<Inputs>): Promise<WranglerConfig> =>
  (await planDeploy(inputsOf(line, more))).config;

/** What a fresh data folder finds after a first deploy and changes in the dashboard. */
async function after(line: string, changes: Partial<WorkerState> = {}): Promise<Partial<Inputs>> {
  const config = await plan(line);
  const deployed = Object.entries(config.vars!).map(([name, text]) => ({ name, type: 'plain_text', text: `${text}` }));
  const [domains, routes] = [true, undefined].map((is) => routesIn(config).filter((r) => r.custom_domain === is));
  const worker = { workersDev: true, previewUrls: false, domains, routes, ...changes };
  return { deployed, dashboard: { hasSubdomain: true, worker } };
}

test('the domain, its route and the safe assets are kept until the flag is given again', async () => {
  const expected = { vars: { GUNWALE_INGRESS_DOMAIN: 'apps.test' }, routes: ['*.apps.test/*'], assets: SAFE_ASSETS };
  expect(await plan('--ingress-domain Apps.Test. --ingress public')).toMatchObject(expected);
  expect(await plan('--ingress private', await after(APPS))).toMatchObject(expected);
});

test('without a domain nothing changes', async () => {
  const { vars, routes, assets } = await plan('--no-ingress-domain --ingress off');
  expect([vars?.GUNWALE_INGRESS_DOMAIN, routes, assets]).toEqual([undefined, undefined, OLD_ASSETS]);
});

test('a variable that was set by hand gets the safe assets and no route', async () => {
  const found = await after('');
  found.deployed!.push({ name: 'GUNWALE_INGRESS_DOMAIN', type: 'plain_text', text: 'apps.test:8443' });
  expect(await plan('--ingress public', found)).toMatchObject({ routes: undefined, assets: SAFE_ASSETS });
});

test("the Worker's other routes are kept, and none is published twice", async () => {
  const own = { pattern: '*.apps.test/*', zone_name: 'apps.test' };
  const found = await after(APPS, { routes: [OTHER, own] });
  expect((await plan('', found)).routes).toEqual([own.pattern, OTHER]);
  const config = { name: 'gunwale', main: 'worker.ts', routes: [own] };
  expect((await plan('', { ...found, config })).routes).toEqual([own, OTHER]);
  expect((await plan('', await after(APPS, { routes: undefined }))).routes).toBeUndefined();
  const wildcard = await after(`${APPS} --domain k8s.example.test --wildcard-zone example.test`);
  for (const line of ['', '--no-wildcard-zone'])
    expect(new Set(routesIn(await plan(line, wildcard)).map(({ pattern }) => pattern))).toEqual(
      new Set(['k8s.example.test', '*.k8s.example.test/*', '*.apps.test/*']),
    );
});

test.each([
  ['--ingress-domain workers.dev', 'no wildcard routes'],
  ['--ingress-domain me.Workers.dev.', 'no wildcard routes'],
  ['--ingress-domain *.apps.test', 'Give a host name'],
  ['--ingress-domain apps.test:8443', 'Give a host name'],
  [`--ingress-domain ${'abcdefghi.'.repeat(19)}test`, 'up to 189'],
  ['--ingress public', 'pass --ingress-domain'],
  ['--ingress private --no-ingress-domain --dry-run', 'pass --ingress-domain'],
  [`${APPS} --domain apps.test`, 'overlaps apps.test'],
  [`${APPS} --domain a.k8s.apps.test`, 'overlaps a.k8s.apps.test'],
  [`${APPS} --server https://k8s.apps.test:8443/api`, 'overlaps k8s.apps.test'],
  ['--ingress-domain apps.k8s.test --domain k8s.test --wildcard-zone k8s.test', 'overlaps NAME.k8s.test'],
])('%s is refused', async (line, message) => {
  await expect(plan(line)).rejects.toThrow(message);
});

test('an overlap with an earlier deploy or the dashboard is refused', async () => {
  const domains = [{ pattern: 'k8s.apps.test', custom_domain: true }];
  for (const [line, found] of [
    ['--domain k8s.apps.test', await after(APPS)],
    [APPS, await after('--server https://k8s.apps.test')],
    [APPS, await after('', { domains })],
    [APPS, await after('', { routes: [{ pattern: 'https://k8s.apps.test/*' }] })],
  ] as const)
    await expect(plan(line, found)).rejects.toThrow('overlaps k8s.apps.test');
});

test.each([
  ['--no-ingress-domain', ''],
  ['--ingress-domain new.test', 'new.test'],
  ['--ingress-domain a.apps.test', 'a.apps.test'],
])('%s is refused while a route leads to the old hosts, or may', async (line, value) => {
  await expect(plan(line, await after(APPS))).rejects.toThrow('*.apps.test/* would serve the API');
  await expect(plan(line, await after(APPS, { routes: [{ pattern: '*apps.test/*' }] }))).rejects.toThrow('would serve');
  await expect(plan(line, await after(APPS, { routes: undefined }))).rejects.toThrow('may not read');
  const { vars } = await plan(line, await after(APPS, { routes: [OTHER] }));
  expect(vars?.GUNWALE_INGRESS_DOMAIN).toBe(value);
  expect(JSON.parse(String(vars?.GUNWALE_DEPLOYMENT)).ingressDomain).toBe(value || undefined);
});

test.each([
  ['apps.example.test', 'k8s.example.test', 'example.test'],
  ['apps.k8s.example.test', 'k8s.example.test', 'example.test'],
  ['apps.one.co.uk', 'k8s.one.co.uk', 'one.co.uk'],
  ['one.co.uk', 'two.co.uk', undefined],
  ['apps.test', 'k8s.example.test', undefined],
])('%s and %s share %s', async (domain, host, parent) => {
  const line = `--ingress-domain ${domain} --domain ${host}`;
  expect(sharedParentWarning(inputsOf(line), await plan(line))?.match(/share the domain (\S+),/)?.[1]).toBe(parent);
});

test('destroy lists the route, and the DNS record and certificate that it leaves', () => {
  const worker = { name: 'gunwale', accountId: 'id', bindings: [], metadata: { ingressDomain: 'apps.test' } };
  expect(Object.fromEntries([...deletedRows(worker, [], []), ...leftRows(worker)])).toMatchObject({
    Routes: ['*.apps.test/*'],
    'DNS records': ['*.apps.test, which you added'],
    Certificates: [expect.stringContaining('*.apps.test')],
  });
});
