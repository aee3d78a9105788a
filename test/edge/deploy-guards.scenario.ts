/** `gunwale deploy` with real wrangler, in a mock account with two Workers. A rule of the zone plays the deployment. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { gunwale, type Outcome } from '../e2e/cli/run.ts';
import { MockCloudflare } from '../support/cloudflare/api.ts';
import { CUSTOM_HOST, openZone, type Zone } from '../support/cloudflare/zone.ts';
import { temporaryFolder } from '../support/temporary.ts';

const SETTINGS = 'PATCH scripts/gunwale/script-settings';
let folder: string;
let production: MockCloudflare;
let staging: MockCloudflare;
let zone: Zone;
let env: NodeJS.ProcessEnv;

const deploy = (...args: string[]): Promise<Outcome> => gunwale(['deploy', ...args], folder, env).ended;

async function expectSuccess(...args: string[]): Promise<void> {
  const { code, stderr } = await deploy(...args);
  expect(code, stderr).toBe(0);
}

const existing = (name: string): MockCloudflare =>
  Object.assign(new MockCloudflare(), {
    name,
    runsUploads: false,
    migration: 'v3',
    bindings: [{ name: 'GUNWALE_CONFIG', type: 'secret_text', text: '{}' }],
    settings: { observability: { enabled: true, logs: { enabled: true, invocation_logs: true } } },
  });

function storeDomain({ bindings }: MockCloudflare): void {
  bindings!.push({ name: 'GUNWALE_DEPLOYMENT', type: 'plain_text', text: JSON.stringify({ domain: CUSTOM_HOST }) });
}

beforeEach(async () => {
  folder = temporaryFolder({ '.wrangler/deploy/config.json': '{"configPath":"missing.json"}' });
  [production, staging] = [existing('gunwale'), existing('gunwale-staging')];
  production.others = [staging];
  zone = await openZone(join(folder, 'zone'), () => expect.unreachable());
  zone.rule = (_, response) => {
    const codeVersion = (staging.uploads.length > 0 ? staging : production).version;
    return response.end(JSON.stringify({ codeVersion, replicas: { current: 3, outdated: 0, unreachable: 0 } }));
  };
  env = { ...zone.env, ...(await production.listen()) };
});

afterEach(async () => {
  zone.close();
  await production.close();
});

test('a .env file selects staging once, and can redirect nothing afterwards', async () => {
  const file = join(folder, '.env');
  const lines = [
    'CLOUDFLARE_ENV=staging',
    'CLOUDFLARE_ACCOUNT_ID=account',
    `CLOUDFLARE_API_TOKEN=${env.CLOUDFLARE_API_TOKEN}`,
    'WRANGLER_CI_OVERRIDE_NAME=gunwale',
  ];
  writeFileSync(file, lines.join('\n'));
  env = { ...env, CLOUDFLARE_ACCOUNT_ID: undefined, CLOUDFLARE_API_TOKEN: undefined };
  production.handlers.set('GET domains', () => {
    writeFileSync(file, 'CLOUDFLARE_ENV=other\nCLOUDFLARE_ACCOUNT_ID=other\nWRANGLER_CI_OVERRIDE_NAME=gunwale');
    return [];
  });
  await expectSuccess();
  expect([staging.uploads.length, production.requests.filter((route) => route.includes('gunwale'))]).toEqual([1, []]);
  expect((await deploy()).stderr).toContain('belongs to the Worker gunwale-staging, not to gunwale-other');
  env.CLOUDFLARE_ENV = 'staging';
  expect((await deploy()).stderr).toContain('belongs to the account account, not to other');
});

test('a domain moves to a new Worker on request, and the old one does not take it back', async () => {
  storeDomain(production);
  production.domains = [CUSTOM_HOST];
  await expectSuccess('--name=gunwale-staging', '--data=staging', `--domain=${CUSTOM_HOST}`);
  for (const args of [[], [`--domain=${CUSTOM_HOST}`]])
    expect((await deploy(...args)).stderr).toContain('now belongs to the Worker gunwale-staging');
  expect(staging.domains).toEqual([CUSTOM_HOST]);
  staging.domains = [];
  expect((await deploy()).stderr).toContain('is no longer a domain of the Worker gunwale');
  production.faults.set('GET domains', [403, 403]).set('GET domains/records', [403]);
  expect((await deploy()).stderr).toContain(`The owner of ${CUSTOM_HOST} cannot be looked up`);
  expect(production.uploads).toEqual([]);
});

test('log settings that wrangler fails to set are set again', async () => {
  production.faults.set(SETTINGS, [500]);
  await expectSuccess();
  expect(production.requests.filter((route) => route === SETTINGS)).toHaveLength(2);
  expect(production.settings.observability).toMatchObject({
    redact_query_string: true,
    logs: { invocation_logs: false },
  });
});

test('each difference from the plan is named, and a domain that moves during the upload stays moved', async () => {
  storeDomain(production);
  production.domains = [CUSTOM_HOST];
  production.handlers.set(SETTINGS, () => ({}));
  production.handlers.set('POST scripts/gunwale/subdomain', () => {
    [production.domains, staging.domains] = [[], [CUSTOM_HOST]];
    production.bindings = production.bindings!.filter(({ name }) => name !== 'TUNNEL');
    production.bindings.find(({ name }) => name === 'GUNWALE_URL')!.text = 'https://other.test';
    production.bindings.push({ name: 'EGRESS', type: 'vpc_service' });
    return { enabled: false, previews_enabled: false };
  });
  const { code, stderr } = await deploy('--no-workers-dev');
  expect(/does not match the plan: (.*)\. Run/.exec(stderr)?.[1]?.split('; '), stderr).toEqual([
    'the log setting observability.logs.invocation_logs is true',
    'the binding GUNWALE_URL has another value',
    'the binding TUNNEL is missing',
    'the binding EGRESS was not removed',
    'workers.dev is on',
    'preview URLs are on',
    `${CUSTOM_HOST} does not lead to it`,
  ]);
  expect([code, staging.domains]).toEqual([1, [CUSTOM_HOST]]);
});

test('an ingress domain is kept from a fresh folder, and is removed only after its route', async () => {
  const other = { pattern: 'example.test/k8s/*', zone_name: 'example.test' };
  production.routes = [other];
  const first = await deploy(`--domain=${CUSTOM_HOST}`, '--ingress-domain=apps.example.test');
  expect(first.code, first.stderr).toBe(0);
  expect(first.stderr).toContain('*.apps.example.test needs a proxied DNS record and an edge certificate');
  expect(first.stderr).toContain('share the domain example.test');
  await expectSuccess('--data=fresh');
  expect(production.routes).toEqual([{ pattern: '*.apps.example.test/*' }, other]);
  expect(production.values.GUNWALE_INGRESS_DOMAIN).toBe('apps.example.test');
  expect(production.uploads.at(-1)).toMatchObject({
    assets: { config: { run_worker_first: true } },
    bindings: expect.arrayContaining([{ name: 'ASSETS', type: 'assets' }]),
  });

  expect((await deploy('--no-ingress-domain')).stderr).toContain('*.apps.example.test/* would serve the API');
  expect(production.uploads).toHaveLength(2);
  production.routes = [other];
  await expectSuccess('--no-ingress-domain');
  expect([production.routes, production.values.GUNWALE_INGRESS_DOMAIN]).toEqual([[other], undefined]);
});
