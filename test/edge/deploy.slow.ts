/** One deployment's life, in order: real wrangler uploads to a mock of Cloudflare's API, and the rig runs the upload. */
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { generateRootKey } from '../../src/apiserver/tenants/root-key.ts';
import { edgeDefaults } from '../../src/cli/deploy/settings.ts';
import { projectFile } from '../../src/local/project.ts';
import { wranglerScript } from '../../src/local/wrangler.ts';
import { gunwale, launch, outputOf, type Running } from '../e2e/cli/run.ts';
import { COMPILE_CACHE } from '../runner/execute.ts';
import { MockCloudflare } from '../support/cloudflare/api.ts';
import { CUSTOM_HOST, openZone, WORKERS_HOST, type Zone } from '../support/cloudflare/zone.ts';
import { releaseFolder } from '../support/release.ts';
import { buildBundle } from './rig/bundle.ts';
import { startRig } from './rig/rig.ts';

const folder = mkdtempSync(join(tmpdir(), 'gunwale-'));
const KEY = '.gunwale/cloudflare/root.key';
const PLACEMENT = { replicas: 3, locations: ['weur', 'eeur'], jurisdiction: 'eu' };
const CONFIG_MAPS = '/api/v1/namespaces/default/configmaps';
let cloudflare = new MockCloudflare();
let zone: Zone;
let env: NodeJS.ProcessEnv;

const read = (path: string): string => readFileSync(join(folder, path), 'utf8').trim();
const tokenIn = (path: string): string => JSON.parse(read(path)).users[0].user.token;
const deploy = (args: string[] = [], more: NodeJS.ProcessEnv = {}): Running =>
  gunwale(['deploy', ...args], folder, { ...env, ...more });
const kubectl = (...args: string[]): Promise<string> =>
  outputOf(launch([process.env.KUBECTL ?? 'kubectl', '--kubeconfig=.gunwale/kubeconfig', ...args], folder, env));
const expectSafeUpload = (): void =>
  expect({ ...cloudflare.uploads.at(-1), strategy: cloudflare.strategies.at(-1) }).toMatchObject({
    compatibility_flags: expect.arrayContaining(['global_fetch_strictly_public']),
    observability: { redact_query_string: true, logs: { invocation_logs: false } },
    strategy: { mode: 'immediate' },
  });
const statusFor = async (token: string | null): Promise<number> =>
  (await cloudflare.rig!.fetch('/version', { token })).status;

async function errorOf({ ended }: Running): Promise<string> {
  const { code, stdout, stderr } = await ended;
  expect({ code, stdout }, stderr).toEqual({ code: 1, stdout: '' });
  return stderr.trim().split('\n').at(-1)!;
}

beforeAll(async () => {
  zone = await openZone(join(folder, 'zone'), () => cloudflare.rig!);
  mkdirSync(join(folder, 'tmp'));
  env = { ...zone.env, ...(await cloudflare.listen()), ...COMPILE_CACHE, TMPDIR: join(folder, 'tmp') };
  writeFileSync(
    join(folder, 'tokens.csv'),
    Array.from({ length: 500 }, (_, i) => `token-${i},user-${i},${i}\n`).join(''),
  );
  writeFileSync(join(folder, 'egress.key'), `${'k'.repeat(32)}\n`);
});

afterAll(async () => {
  zone.close();
  await cloudflare.close();
  rmSync(folder, { recursive: true, force: true });
});

test('a missing or rejected login says how to log in and creates nothing', async () => {
  expect(await errorOf(deploy([], { CLOUDFLARE_API_TOKEN: undefined }))).toMatch(/not logged in.*wrangler login/);
  expect(await errorOf(deploy([], { CLOUDFLARE_API_TOKEN: 'expired' }))).toMatch(/rejected your credentials/);
  expect(existsSync(join(folder, '.gunwale'))).toBe(false);
});

test('CI does not generate a root key', async () => {
  expect(await errorOf(deploy([], { CI: 'true' }))).toMatch(/lost with the runner.*GUNWALE_ROOT_KEY/);
  expect([cloudflare.uploads, existsSync(join(folder, '.gunwale'))]).toEqual([[], false]);
});

test('an interrupted upload has saved its key and leaves no secrets file', async () => {
  cloudflare.plan = 'free';
  const running = deploy();
  cloudflare.onUpload = () => running.stop();
  expect((await running.ended).code).toBe(130);
  cloudflare.onUpload = undefined;
  expect(cloudflare.uploads[0]!.bindings).toContainEqual({
    name: 'GUNWALE_ROOT_KEY',
    type: 'secret_text',
    text: read(KEY),
  });
  expect(readdirSync(join(folder, 'tmp'), { recursive: true }).filter((name) => name.includes('secrets'))).toEqual([]);
});

test('the Free plan is named, with what to do', async () => {
  expect(await errorOf(deploy())).toMatch(/needs the Workers Paid plan.*upgrade/);
});

test('the first deploy uses the saved key, waits for its route and gives kubectl a cluster', async () => {
  cloudflare.plan = 'paid';
  const key = read(KEY);
  let early = 3;
  zone.rule = (_, response) => early-- > 0 && response.writeHead(early === 2 ? 523 : 404).end('<html>Not yet</html>');
  const { code, stdout, stderr } = await deploy([
    '--jurisdiction=eu',
    `--domain=${CUSTOM_HOST}`,
    '--wildcard-zone=example.test',
    '--snapshot-bucket=backups',
    '--shard=events,leases',
    '--token-auth-file=tokens.csv',
    '--anonymous-auth=false',
    '--egress-vpc-service=service',
    '--egress-key-file=egress.key',
  ]).ended;
  expect(code, stderr).toBe(0);
  expect(stdout).toMatch(/export KUBECONFIG=.*\.gunwale\/kubeconfig\n {2}kubectl get namespaces/);
  expect([read(KEY), cloudflare.values.GUNWALE_ROOT_KEY]).toEqual([key, key]);
  expectSafeUpload();
  expect([cloudflare.domains, cloudflare.workersDev]).toEqual([[CUSTOM_HOST], true]);
  expect(cloudflare.routes).toEqual([{ pattern: `*.${CUSTOM_HOST}/*`, zone_name: 'example.test' }]);
  expect(JSON.parse(read('.gunwale/kubeconfig')).clusters[0].cluster).toEqual({ server: `https://${CUSTOM_HOST}` });
  expect(await kubectl('create', 'configmap', 'kept')).toContain('created');
  expect([await statusFor('token-499'), await statusFor(null)]).toEqual([200, 401]);
  expect(JSON.parse(await kubectl('get', '--raw=/gunwale/overview')).groups).toHaveLength(3);

  const files = ['.gunwale/kubeconfig', '.gunwale/operator.kubeconfig'];
  for (const file of [KEY, ...files]) expect(statSync(join(folder, file)).mode & 0o777).toBe(0o600);
  const logs = readdirSync(join(folder, '.home'), { recursive: true, encoding: 'utf8' }).filter((name) =>
    name.endsWith('.log'),
  );
  expect(logs).not.toEqual([]);
  const printed = [stdout, stderr, ...logs.map((name) => read(join('.home', name)))].join();
  for (const secret of [key, read('egress.key'), ...files.map(tokenIn)]) expect(printed.includes(secret)).toBe(false);
});

test('the replicas are where the flags said, and gunwale replicas lists them', async () => {
  const replicas = cloudflare.rig!.objects().filter(({ className }) => className === 'Replica');
  expect(replicas.map(({ name, hint, jurisdiction }) => `${name} ${hint} ${jurisdiction}`).sort()).toEqual(
    ['default/events', 'default/leases', 'default/main', 'system/main'].flatMap((group) =>
      ['1 weur', '2 eeur', '3 weur'].map((place) => `${group}/${place} eu`),
    ),
  );
  const codeVersion = cloudflare.version;
  expect(JSON.parse(await outputOf(gunwale(['replicas', '-o', 'json'], folder, env)))).toMatchObject({
    voters: [1, 2, 3],
    codeVersion,
    replicas: [1, 2, 3].map((id) => ({ id, codeVersion })),
  });
});

test('the console, with its headers, and the client are the only static assets, and no part of the Worker', async () => {
  expect(Object.keys(cloudflare.manifest).sort()).toEqual([
    '/client/gunwale.cjs',
    '/client/gunwale.cjs.sha256',
    '/console/index.html',
  ]);
  expect(cloudflare.assets.get(cloudflare.manifest['/console/index.html']!.hash)).toContain('Raft group');
  expect(cloudflare.uploads.at(-1)!.assets!.config).toMatchObject({
    _headers: expect.stringContaining("Content-Security-Policy: default-src 'none'"),
    run_worker_first: true,
  });
  for (const { contents } of (await buildBundle()).modules)
    expect(Buffer.from(contents).includes('u-cursor')).toBe(false);
  expect(await outputOf(gunwale(['console'], folder, env))).toMatch(`https://${CUSTOM_HOST}/console/#/sign-in?`);
});

test('a further cluster is served on its subdomain', async () => {
  await outputOf(gunwale(['cluster', 'create', 'team', '--service-cluster-ip-range=10.9.0.0/24'], folder, env));
  writeFileSync(join(folder, 'team'), await outputOf(gunwale(['cluster', 'kubeconfig', 'team'], folder, env)));
  expect(await kubectl('--kubeconfig=team', `--server=https://team.${CUSTOM_HOST}`, 'get', 'services')).toContain(
    '10.9.0.1',
  );
});

test('kube-root-ca.crt holds public roots', async () => {
  const published = () =>
    cloudflare.rig!.json(`${CONFIG_MAPS}/kube-root-ca.crt`, { token: tokenIn('.gunwale/kubeconfig') });
  await expect.poll(published).toMatchObject({ data: { 'ca.crt': edgeDefaults().serverCA } });
});

test.each([
  ['no root key', ['--data=other'], {}, /already has a root key.*GUNWALE_ROOT_KEY/],
  ['another root key', ['--data=other'], { GUNWALE_ROOT_KEY: generateRootKey() }, /different root key/],
  ['another jurisdiction', ['--jurisdiction=us'], {}, /created with --jurisdiction eu/],
  ['another Worker name', ['--name=second'], {}, /choose another --data/],
  ['an invalid file', ['--audit-policy-file=tokens.csv'], {}, /audit policy .*tokens.csv is wrong/],
  ['a flag that undoes an earlier one', ['--requestheader-allowed-names=a'], {}, /undo --anonymous-auth/],
])('%s is refused before any upload', async (_, args, more, message) => {
  const uploads = cloudflare.uploads.length;
  expect(await errorOf(deploy(args, more))).toMatch(message);
  expect(cloudflare.uploads).toHaveLength(uploads);
  expect(existsSync(join(folder, 'other'))).toBe(false);
});

test('a machine with only the key upgrades and keeps data, settings, addresses, placement and egress', async () => {
  const before = cloudflare.values;
  const routes = [...(cloudflare.routes as object[]), { pattern: 'own.example.test/*', zone_name: 'example.test' }];
  const dashboard = { workersDev: false, previewUrls: false, domains: [CUSTOM_HOST, 'own.test'], routes };
  const settings = { logpush: true, tail_consumers: [{ service: 'tail' }], placement: { mode: 'smart' } };
  Object.assign(cloudflare, dashboard);
  Object.assign(cloudflare.settings, settings);
  await outputOf(deploy(['--data=ci', '--kubernetes-version=1.37'], { CI: 'true', GUNWALE_ROOT_KEY: read(KEY) }));
  expect(cloudflare).toMatchObject({ ...dashboard, settings });
  expect(cloudflare.uploads.at(-1)!.bindings.filter(({ type }) => type === 'secret_text')).toEqual([]);
  expect(cloudflare.values).toEqual(before);
  expect(cloudflare.bindings).toContainEqual({ name: 'EGRESS', type: 'vpc_service', service_id: 'service' });
  expect(cloudflare.bindings).toContainEqual({
    name: 'SNAPSHOTS',
    type: 'r2_bucket',
    bucket_name: 'backups',
    jurisdiction: 'eu',
  });
  expect(read('ci/kubeconfig')).toBe(read('.gunwale/kubeconfig'));
  expect(existsSync(join(folder, 'ci/cloudflare/root.key'))).toBe(false);
  expect(await kubectl('get', 'configmap', 'kept')).toContain('kept');
  expect([await statusFor('token-499'), await statusFor(null)]).toEqual([200, 401]);
});

test('a later deploy resets settings, rotates the token and returns to the default host', async () => {
  const old = tokenIn('.gunwale/kubeconfig');
  const args = ['--reset-settings', '--rotate-admin-token', '--no-domain', '--workers-dev'];
  expect(await outputOf(deploy(args))).toContain(WORKERS_HOST);
  expect([cloudflare.workersDev, cloudflare.previewUrls]).toEqual([true, false]);
  expect([await statusFor(old), await statusFor('token-499'), await statusFor(null)]).toEqual([401, 401, 200]);
  expect(await kubectl('get', 'configmap', 'kept')).toContain('kept');
});

test('the Kubernetes version outlasts a reset and a dry run, and is checked before an upload', async () => {
  const uploads = cloudflare.uploads.length;
  expect(await outputOf(deploy(['--kubernetes-version=1.36', '--dry-run']))).toContain('can be rolled back');
  expect(await errorOf(deploy(['--feature-gates=HostnameOverride=false']))).toContain('locked to true');
  expect(cloudflare.uploads).toHaveLength(uploads);
  expect(JSON.parse(await kubectl('get', '--raw=/version')).minor).toBe('37');
});

test('--isolate-clusters serves the same data from an isolate per cluster', async () => {
  await outputOf(deploy(['--isolate-clusters']));
  expect(cloudflare.bindings).toContainEqual({ name: 'CLUSTER_LOADER', type: 'worker_loader' });
  expectSafeUpload();
  expect(await outputOf(gunwale(['replicas'], folder, env))).toContain(`\tleader\t${cloudflare.version}\n`);
  expect(await kubectl('get', 'configmap', 'kept')).toContain('kept');
  expect(await cloudflare.rig!.trace({ to: 'isolate:default' })).not.toEqual([]);
});

test('the root key rotates, and the old operator token ends with it', async () => {
  const [oldKey, oldToken] = [read(KEY), tokenIn('.gunwale/operator.kubeconfig')];
  await kubectl('create', 'secret', 'generic', 'kept', '--from-literal=key=value');
  await outputOf(gunwale(['root-key', 'rotate', '--overlap=1s'], folder, env));
  expect(read(KEY)).not.toContain(oldKey);
  expect(cloudflare.values.GUNWALE_ROOT_KEY).toBe(read(KEY));
  expect([await statusFor(oldToken), await statusFor(tokenIn('.gunwale/operator.kubeconfig'))]).toEqual([401, 200]);
  expect(await kubectl('get', 'secret', 'kept', '-o=jsonpath={.data.key}')).toBe(btoa('value'));
});

test('later uploads keep the isolates, until --no-isolate-clusters', async () => {
  expect(await cloudflare.rig!.trace({ to: 'isolate:default' })).not.toEqual([]);
  await outputOf(deploy(['--no-isolate-clusters']));
  expect(await kubectl('get', 'configmap', 'kept')).toContain('kept');
  expect(await cloudflare.rig!.trace({ kind: 'isolate' })).toEqual([]);
});

test('a plain wrangler deploy keeps the key and the placement', async () => {
  const command = [process.execPath, wranglerScript(), 'deploy'];
  await outputOf(launch(command, projectFile(), { ...env, HOME: join(folder, '.home'), WRANGLER_CACHE_DIR: folder }));
  expect(JSON.parse(cloudflare.values.GUNWALE_PLACEMENT!)).toEqual(PLACEMENT);
  expectSafeUpload();
  expect(await kubectl('get', 'configmap', 'kept')).toContain('kept');
});

test('a secret that was replaced by hand is reported and not overwritten', async () => {
  const other = generateRootKey();
  cloudflare.bindings!.find(({ name }) => name === 'GUNWALE_ROOT_KEY')!.text = other;
  expect(await errorOf(deploy())).toMatch(/wrangler secret put GUNWALE_ROOT_KEY/);
  expect(cloudflare.values.GUNWALE_ROOT_KEY).toBe(other);
});

test('a released deployment with GUNWALE_CONFIG gets the new code and nothing else', async () => {
  await cloudflare.close();
  cloudflare = new MockCloudflare();
  const text = JSON.stringify({
    tenant: { uid: 'old', name: 'default', replicas: [1, 2, 3] },
    staticTokens: 'old,admin,1,system:masters',
  });
  cloudflare.bindings = [{ name: 'GUNWALE_CONFIG', type: 'secret_text', text }];
  const versions = { released: await buildBundle(releaseFolder()) };
  const rig = await startRig({ versions, bindings: cloudflare.values, isolates: 1, rtt: 0 });
  cloudflare.rig = rig;
  await expect.poll(async () => (await rig.fetch('/readyz', { token: 'old' })).status).toBe(200);
  const created = await rig.json(CONFIG_MAPS, { method: 'POST', token: 'old', body: { metadata: { name: 'old' } } });
  Object.assign(env, await cloudflare.listen());
  expect(await outputOf(deploy(['--data=old']))).toContain('configured by GUNWALE_CONFIG');
  expect(cloudflare.values).toEqual({ GUNWALE_CONFIG: text, GUNWALE_DEPLOYMENT: '{}' });
  expect(await rig.json(`${CONFIG_MAPS}/old`, { token: 'old' })).toEqual(created);
});

test('--enable-clusters makes that deployment cluster default of many', async () => {
  await outputOf(deploy(['--data=old', '--enable-clusters']));
  const cluster = (...args: string[]): Promise<string> =>
    outputOf(gunwale(['cluster', ...args, '--data=old'], folder, env));
  await cluster('create', 'second');
  expect((await cluster('list')).match(/^\w+/gm)).toEqual(['NAME', 'default', 'second', 'system']);
  expect((await cloudflare.rig!.fetch(`${CONFIG_MAPS}/old`, { token: 'old' })).status).toBe(200);
});
