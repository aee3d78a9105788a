import { X509Certificate } from 'node:crypto';
import { join } from 'node:path';
import { Command } from 'commander';
import { expect, test } from 'vitest';
import { type DeployFlags, declareDeployFlags } from '../../src/cli/deploy/flags.ts';
import { type Inputs, type Plan, planDeploy } from '../../src/cli/deploy/plan.ts';
import { deploySettings, edgeDefaults, warningsOf } from '../../src/cli/deploy/settings.ts';
import { readRecord, readRootKey, saveRootKey } from '../../src/cli/deploy/state.ts';
import type { Binding } from '../../src/cli/deploy/wrangler.ts';
import { openDataFolder } from '../../src/local/data-folder.ts';
import { parseOptions } from '../../src/local/options.ts';
import { generateRootKey } from '../../src/tenants/root-key.ts';
import { temporaryFolder } from '../support/temporary.ts';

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
