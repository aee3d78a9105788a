import { X509Certificate } from 'node:crypto';
import { join } from 'node:path';
import { Command } from 'commander';
import * as v from 'valibot';
import { expect, onTestFinished, test, vi } from 'vitest';
import { generateRootKey } from '../../../../src/apiserver/tenants/root-key.ts';
import { declareSpecFlags } from '../../../../src/cli/cluster/spec-flags.ts';
import { ciVariable } from '../../../../src/cli/deploy/ci.ts';
import {
  dashboardNotes,
  type Route,
  type WorkerState,
  withDashboardSettings,
} from '../../../../src/cli/deploy/dashboard.ts';
import { type DeployFlags, declareDeployFlags, locationList } from '../../../../src/cli/deploy/flags.ts';
import { readDashboard } from '../../../../src/cli/deploy/look-up.ts';
import { locationWarning } from '../../../../src/cli/deploy/placement.ts';
import { type Inputs, type Plan, planDeploy } from '../../../../src/cli/deploy/plan.ts';
import { deploySettings, edgeDefaults, warningsOf } from '../../../../src/cli/deploy/settings.ts';
import { readRecord, readRootKey, saveRootKey } from '../../../../src/cli/deploy/state.ts';
import type { Binding } from '../../../../src/cli/deploy/wrangler.ts';
import { type Account, LookupError } from '../../../../src/cli/shared/cloudflare-api.ts';
import { openDataFolder } from '../../../../src/local/data/data-folder.ts';
import { parseOptions } from '../../../../src/local/options.ts';
import { temporaryFolder } from '../../../support/temporary.ts';

const rootKey = generateRootKey();
const secret = (name: string): Binding => ({ name, type: 'secret_text' });

function parse(line: string): DeployFlags {
  const command = new Command().exitOverride().configureOutput({ writeErr: () => {} });
  const flags = declareDeployFlags(command);
  command.parse(line.split(' ').filter(Boolean), { from: 'user' });
  return flags();
}

async function plan(line: string, inputs: Partial<Inputs> = {}): Promise<Plan> {
  const config = { name: 'gunwale', main: 'worker.ts' };
  return planDeploy({
    flags: parse(line),
    config,
    record: { flags: {} },
    rootKey,
    egressKey: undefined,
    deployed: undefined,
    ...inputs,
  });
}

/** The Worker's bindings after a first deploy. */
async function after(line: string, without = ''): Promise<Binding[]> {
  const { config, secrets } = await plan(line);
  const vars = Object.entries(config.vars!).map(([name, text]) => ({ name, type: 'plain_text', text: String(text) }));
  return [...vars, ...Object.keys(secrets).map(secret)].filter(({ name }) => name !== without);
}

test.each([
  ['--locations mars', '"mars" is not one of'],
  ['--locations=', '"" is not one of'],
  ['--replicas 2', '1, 3, 5'],
  ['--replicas 1 --locations wnam,enam', 'at most one per replica'],
  ['--jurisdiction eu --locations wnam', 'wnam is outside --jurisdiction eu'],
  ['--domain https://k8s.example.test', 'without scheme'],
  ['--domain k8s.example.test/api', 'without scheme'],
  ['--name My_Cluster', 'lowercase'],
  ['--client-certificates', 'needs --domain'],
  ['--egress-url http://egress.test', 'https://'],
  ['--egress-url https://egress.test', '--egress-key-file'],
  ['--audit-log-path audit.log', 'has no disk'],
  ['--audit-log-maxsize 5', 'has no disk'],
  ['--port 1', 'only to gunwale start'],
])('%s is refused', async (line, message) => {
  await expect(plan(line)).rejects.toThrow(message);
});

test.each([
  ['', { replicas: 3, locations: ['wnam', 'enam', 'weur'] }],
  ['--replicas 1', { replicas: 1, locations: ['wnam'] }],
  ['--replicas 5 --locations APAC,oc', { replicas: 5, locations: ['apac', 'oc'] }],
])('"%s" gives a placement that may be repeated or omitted later', async (line, placement) => {
  const deployed = await after(line);
  for (const again of [line, '']) expect((await plan(again, { deployed })).cluster?.placement).toEqual(placement);
});

test.each(['--replicas 5', '--locations enam,wnam,weur', '--jurisdiction us'])(
  '%s cannot change later',
  async (line) => {
    await expect(plan(line, { deployed: await after('') })).rejects.toThrow('cannot change');
  },
);

test('a deleted placement is restored from the data folder and never guessed', async () => {
  const deployed = await after('', 'GUNWALE_PLACEMENT');
  const placement = '{"replicas":1,"locations":["weur"],"jurisdiction":"eu"}';
  expect((await plan('', { deployed, record: { flags: {}, placement } })).config.vars?.GUNWALE_PLACEMENT).toBe(
    placement,
  );
  await expect(plan('', { deployed })).rejects.toThrow('pass --locations');
});

test('a deleted secret is restored only from the original key', async () => {
  const deployed = await after('', 'GUNWALE_ROOT_KEY');
  expect((await plan('', { deployed })).secrets).toEqual({ GUNWALE_ROOT_KEY: rootKey });
  await expect(plan('', { deployed, rootKey: undefined })).rejects.toThrow('this machine has none');
  await expect(plan('', { deployed, rootKey: generateRootKey() })).rejects.toThrow('different root key');
});

test('a key that was uploaded by hand is neither replaced nor fingerprinted', async () => {
  const { secrets, config } = await plan('--locations weur', { deployed: [secret('GUNWALE_ROOT_KEY')] });
  expect([secrets, config.vars?.GUNWALE_DEPLOYMENT]).toEqual([{}, '{}']);
});

test('an unrelated Worker is not overwritten', async () => {
  await expect(plan('', { deployed: [] })).rejects.toThrow('is not Gunwale');
});

test.each(['--jurisdiction=eu', '--event-ttl=1h', '--reset-settings'])(
  '%s is refused with GUNWALE_CONFIG',
  async (flag) => {
    await expect(plan(flag, { deployed: [secret('GUNWALE_CONFIG')] })).rejects.toThrow(
      `${flag.split('=')[0]} cannot apply`,
    );
  },
);

test('an egress URL removes the binding that would take precedence', async () => {
  const deployed = [...(await after('')), secret('EGRESS_KEY'), { name: 'EGRESS', type: 'vpc_service' }];
  const { config } = await plan('--egress-url https://egress.test', { deployed });
  expect([config.vars?.EGRESS_URL, config.vpc_services, config.unsafe]).toEqual([
    'https://egress.test/',
    [],
    undefined,
  ]);
});

test('--server is kept for later deploys', async () => {
  expect((await plan('', { deployed: await after('--server https://own.test') })).url).toBe('https://own.test');
});

test('only given flags become settings', () => {
  expect(deploySettings(parse(''), { 'event-ttl': '2h' })).toEqual({});
  expect(
    deploySettings(parse('--cluster-signing-duration 1h --no-client-certificates'), { 'event-ttl': '2h' }),
  ).toEqual({
    clusterSigning: { durationSeconds: 3600 },
    edgeClientCertificates: false,
    flags: { 'event-ttl': '2h', 'cluster-signing-duration': '1h' },
  });
});

test('settings over 1 MiB are refused', () => {
  const folder = temporaryFolder({ tokens: 'token,user,1\n'.repeat(90_000) });
  expect(() => deploySettings(parse(`--token-auth-file ${join(folder, 'tokens')}`), {})).toThrow('exceed 1 MiB');
});

test('a private CA without egress gets a warning', () => {
  const settings = { auditWebhook: { connection: { authority: 'PEM' } } };
  expect([warningsOf(settings, false).length, warningsOf(settings, true).length]).toEqual([1, 0]);
});

test("the published roots are those of Cloudflare's CAs", () => {
  const roots = String(edgeDefaults().serverCA);
  const subjects = roots
    .split(/(?=-----BEGIN)/)
    .map((pem) => new X509Certificate(pem).subject)
    .join();
  for (const name of ['ISRG Root X1', 'GTS Root R4', 'SSL.com TLS ECC']) expect(subjects).toContain(name);
  expect(roots.length).toBeLessThan(20_000);
});

test('a saved key is never overwritten or overridden', () => {
  const data = temporaryFolder({ 'cloudflare/root.key': `\uFEFF${rootKey}\r\n` });
  expect(() => saveRootKey(data, generateRootKey())).toThrow('EEXIST');
  expect(() => readRootKey(data, generateRootKey())).toThrow('differs from');
  expect(() => readRootKey(data, '')).toThrow('$GUNWALE_ROOT_KEY does not hold a root key');
  expect(readRootKey(data, undefined)).toBe(rootKey);
});

test('deploy shares a data folder with start, but not with other files', () => {
  const data = temporaryFolder({ 'cloudflare/root.key': rootKey, kubeconfig: '', 'operator.kubeconfig': '' });
  expect(openDataFolder(parseOptions(['--data', data]), 1).replicas).toBe(3);
  expect(readRecord(data)).toEqual({ flags: {} });
  expect(() => readRecord(temporaryFolder({ 'notes.txt': '' }))).toThrow('is not empty');
});

test('a header row in the token file gets a warning', () => {
  const staticTokens = `token,user,uid\n${rootKey},alice,1\n`;
  expect(warningsOf({ staticTokens }, false)).toEqual([expect.stringContaining('under 16 characters (1)')]);
});

test('the wildcard route is kept until it is dropped, and needs a domain in its zone', async () => {
  const deployed = await after('--domain k8s.example.test --wildcard-zone example.test');
  const { routes, vars } = (await plan('', { deployed })).config;
  expect(deployed.map(({ text }) => text)).toContain(vars!.GUNWALE_DEPLOYMENT);
  expect(routes).toContainEqual({ pattern: '*.k8s.example.test/*', zone_name: 'example.test' });
  expect(vars).toMatchObject({ GUNWALE_HOST: 'k8s.example.test', GUNWALE_URL: 'https://k8s.example.test' });
  expect((await plan('--no-wildcard-zone', { deployed })).config.routes).toHaveLength(1);
  expect((await plan('--no-domain', { deployed })).config).toMatchObject({
    routes: undefined,
    vars: { GUNWALE_URL: '' },
  });
  await expect(plan('--domain notexample.test', { deployed })).rejects.toThrow('needs a --domain in that zone');
  await expect(plan('--wildcard-zone example.test')).rejects.toThrow('needs a --domain in that zone');
});

test("the snapshot bucket is in the deployment's jurisdiction and stays bound until it is dropped", async () => {
  expect((await plan('--snapshot-bucket backups --jurisdiction eu')).config.r2_buckets).toEqual([
    { binding: 'SNAPSHOTS', bucket_name: 'backups', jurisdiction: 'eu' },
  ]);
  const deployed = [...(await after('')), { name: 'SNAPSHOTS', type: 'r2_bucket' }];
  expect((await plan('', { deployed })).config.unsafe?.bindings).toEqual([{ name: 'SNAPSHOTS', type: 'inherit' }]);
  expect((await plan('--no-snapshot-bucket', { deployed })).config.unsafe).toBeUndefined();
});

test('a Worker with GUNWALE_CONFIG gets a root key only on request, and never a second one', async () => {
  const deployed = [secret('GUNWALE_CONFIG')];
  expect((await plan('', { deployed })).secrets).toEqual({});
  const { secrets, config } = await plan('--enable-clusters', { deployed });
  expect([secrets, config.vars?.GUNWALE_PLACEMENT]).toEqual([{ GUNWALE_ROOT_KEY: rootKey }, undefined]);
  const keyless = { deployed: [...deployed, secret('GUNWALE_ROOT_KEY')], rootKey: undefined };
  expect((await plan('', keyless)).secrets).toEqual({});
  await expect(plan('--enable-clusters', keyless)).rejects.toThrow('already has a root key');
});

test('CI gets no generated key, but may pass one, upgrade code and make a dry run', async () => {
  const [keyless, configured] = [{ ci: 'CI', rootKey: undefined }, [secret('GUNWALE_CONFIG')]];
  await expect(plan('', keyless)).rejects.toThrow(/randomBytes.*GUNWALE_ROOT_KEY/);
  await expect(plan('--enable-clusters', { ...keyless, deployed: configured })).rejects.toThrow('lost with the runner');
  expect((await plan('', { ci: 'CI' })).secrets).toEqual({ GUNWALE_ROOT_KEY: rootKey });
  expect((await plan('', { ...keyless, deployed: configured })).secrets).toEqual({});
  expect((await plan('--dry-run', keyless)).cluster).toBeDefined();
});

test.each([
  [{ CI: 'true' }, 'CI'],
  [{ CI: '1' }, 'CI'],
  [{ WORKERS_CI: '1' }, 'WORKERS_CI'],
  [{ CI: '', TF_BUILD: 'True' }, 'TF_BUILD'],
  [{ CI: 'false', GITHUB_ACTIONS: 'true' }, undefined],
  [{ CI: '0' }, undefined],
  [{ CI: '' }, undefined],
])('%o is CI by %s', (env, variable) => {
  expect(ciVariable(env)).toBe(variable);
});

test.each([
  ['wnam,enam,weur', undefined],
  ['wnam,sam,weur', /from sam to enam\.$/],
  ['wnam,enam,sam', /then span only 2 regions instead of 3/],
  ['enam,sam,sam', /then span only 1 region instead of 2/],
  ['wnam,enam,afr', /from afr to a nearby region\.$/],
  ['weur,afr,me', /may span only 1 region instead of 3/],
  ['afr,me,oc', /may span only 2 regions instead of 3/],
])('the warning for the locations %s is %s', (list, warning) => {
  expect(locationWarning(locationList(list))).toEqual(warning && expect.stringMatching(warning));
});

test('cluster create and update warn of such locations too', () => {
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  const command = new Command().action(() => {});
  declareSpecFlags(command);
  command.parse(['--locations=enam,sam,weur'], { from: 'user' });
  expect(write.mock.calls).toEqual([[expect.stringMatching(/^Warning: .* span only 2 regions/)]]);
});

const DOMAIN = '--domain k8s.example.test';
const [ON, OFF] = [true, false].map((on) => ({ workersDev: on, previewUrls: on })) as [WorkerState, WorkerState];
const attached = (pattern: string): Route => ({ pattern, custom_domain: true });

/** A later deploy from a machine without a record. */
async function upgrade(first: string, line: string, worker: WorkerState, more: Partial<Inputs> = {}): Promise<Plan> {
  return plan(line, { deployed: await after(first), dashboard: { hasSubdomain: true, worker }, ...more });
}

test.each([
  ['', ON, true, true],
  ['', OFF, false, false],
  ['', { ...ON, previewUrls: false }, true, false],
  ['', { ...OFF, previewUrls: true }, false, true],
  ['--no-workers-dev', ON, false, false],
  ['--no-preview-urls', ON, true, false],
  ['--workers-dev', OFF, true, false],
  ['--workers-dev --preview-urls', OFF, true, true],
])('"%s" with %o gives workers.dev %s and preview URLs %s', async (line, worker, workers_dev, preview_urls) => {
  expect((await upgrade(DOMAIN, line, worker)).config).toMatchObject({ workers_dev, preview_urls });
});

test('no deploy leaves the Worker without an address', async () => {
  const dashboard = { hasSubdomain: true, worker: undefined };
  await expect(plan('--no-workers-dev', { dashboard })).rejects.toThrow('without an address');
  await expect(upgrade('', '--no-workers-dev', ON)).rejects.toThrow('without an address');
  await expect(upgrade('', '', OFF)).rejects.toThrow('--workers-dev to switch it on');
  await expect(upgrade(DOMAIN, '--no-domain', OFF)).rejects.toThrow('--workers-dev to switch it on');
  expect((await upgrade(DOMAIN, '--no-domain --workers-dev', OFF)).url).toBeUndefined();
  expect((await upgrade('', '', { ...OFF, domains: [attached('own.test')] })).url).toBe('https://own.test');
});

test('repeating an interrupted first deploy switches workers.dev on', async () => {
  const { config } = await upgrade('', '', OFF, { record: { flags: {}, creating: true } });
  expect(config).toMatchObject({ workers_dev: true });
});

test('an account without a subdomain needs another address, or a terminal to register one', async () => {
  const dashboard = { hasSubdomain: false, worker: undefined };
  for (const line of [DOMAIN, '--server https://own.test'])
    expect((await plan(line, { dashboard })).config).toMatchObject({ workers_dev: false, preview_urls: false });
  await expect(plan('', { dashboard })).rejects.toThrow(/no workers.dev subdomain: register one.*--domain/);
  await expect(plan(`${DOMAIN} --workers-dev`, { dashboard })).rejects.toThrow('omit --workers-dev');
  expect((await plan('', { dashboard, interactive: true })).config).toMatchObject({ workers_dev: true });
});

test("the dashboard's domains and routes are kept, and those of an earlier flag are replaced", async () => {
  const route = (pattern: string): Route => ({ pattern, zone_name: 'example.test' });
  const domains = [attached('k8s.example.test'), attached('own.test')];
  const worker = { ...ON, domains, routes: [route('*.k8s.example.test/*'), route('own.example.test/*')] };
  const { config } = await upgrade(`${DOMAIN} --wildcard-zone example.test`, '--domain new.example.test', worker);
  expect(config.routes).toEqual([
    attached('new.example.test'),
    route('*.new.example.test/*'),
    attached('own.test'),
    route('own.example.test/*'),
  ]);
  expect(dashboardNotes(config, { ...worker, settings: {} })).toEqual([]);
  expect(dashboardNotes(config, { ...ON, settings: {} })).toHaveLength(2);
});

test("the dashboard's settings are kept, except those that would log credentials", () => {
  const observability = { enabled: true, redact_query_string: true, logs: { enabled: true, invocation_logs: false } };
  const config = { name: 'gunwale', main: 'worker.ts', observability };
  const logs = { enabled: true, invocation_logs: true, head_sampling_rate: 0.1, destinations: ['otel'], persist: null };
  const settings = {
    logpush: true,
    tail_consumers: [{ service: 'tail', environment: null }],
    placement: { mode: 'smart', status: 'SUCCESS' },
    observability: { enabled: true, redact_query_string: false, logs },
  };
  expect(withDashboardSettings(config, settings)).toEqual({
    ...config,
    logpush: true,
    tail_consumers: [{ service: 'tail' }],
    placement: { mode: 'smart' },
    observability: { ...observability, logs: { ...logs, invocation_logs: false, persist: undefined } },
  });
  expect(withDashboardSettings(config, { observability: { enabled: false } })).toMatchObject({
    observability: { enabled: false, logs: { enabled: false } },
  });
  expect(withDashboardSettings(config, { logpush: false, tail_consumers: null, placement: {} })).toEqual(config);
});

test('a setting that may not be read is skipped, but a failure to read stops the deploy', async () => {
  const failing = (path: string, status: number): Account => ({
    id: 'account',
    name: undefined,
    zones: () => expect.unreachable(),
    change: () => expect.unreachable(),
    async get(asked, schema) {
      if (asked.includes(path)) throw Object.assign(new LookupError(10000, 'failed'), { status });
      return v.parse(schema, asked.includes('?') ? [] : { subdomain: asked.endsWith('subdomain') ? 'own' : {} });
    },
  });
  expect((await readDashboard(failing('routes', 403), 'gunwale')).worker).toMatchObject({
    routes: undefined,
    domains: [],
  });
  await expect(readDashboard(failing('routes', 500), 'gunwale')).rejects.toThrow('none was made');
  await expect(readDashboard(failing('workers/gunwale', 403), 'gunwale')).rejects.toThrow('none was made');
});
