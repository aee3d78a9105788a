/** `gunwale destroy` with the mock of Cloudflare's API. A rule of the zone plays the deployment. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { OWNER_ANNOTATION, OWNER_LABEL } from '../../src/apiserver/tenants/cluster-resource.ts';
import { fingerprintOf, generateRootKey } from '../../src/apiserver/tenants/root-key.ts';
import { kubeconfig } from '../../src/local/kubeconfig/kubeconfig.ts';
import { projectFile } from '../../src/local/project.ts';
import { shellWord } from '../../src/util/shell.ts';
import { gunwale, OFFLINE, type Outcome } from '../e2e/cli/run.ts';
import { failure, MockCloudflare } from '../support/cloudflare/api.ts';
import { type Deletions, serveDeletion } from '../support/cloudflare/deletion.ts';
import { accessRedirect } from '../support/cloudflare/gates.ts';
import { openZone, WORKERS_HOST, type Zone } from '../support/cloudflare/zone.ts';

const KEY = generateRootKey();
const ADDRESS = `https://${WORKERS_HOST}`;
const RECORD = '.gunwale/cloudflare/deployment.json';
let folder: string;
let cloudflare: MockCloudflare;
let deletions: Deletions;
let zone: Zone;
let env: NodeJS.ProcessEnv;
let items: object[];

const has = (path: string): boolean => existsSync(join(folder, path));
const write = (path: string, text: string): void => writeFileSync(join(folder, path), text);
const destroy = (args: string[], more: NodeJS.ProcessEnv = {}): Promise<Outcome> =>
  gunwale(['destroy', ...args], folder, { ...env, ...more }).ended;

beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'gunwale-'));
  const keyId = await fingerprintOf(KEY);
  cloudflare = new MockCloudflare();
  cloudflare.bindings = [
    { name: 'GUNWALE_ROOT_KEY', type: 'secret_text', text: KEY },
    { name: 'GUNWALE_DEPLOYMENT', type: 'plain_text', text: JSON.stringify({ keyId }) },
  ];
  cloudflare.handlers.set('GET workers/gunwale', () => ({ subdomain: { enabled: true, url: ADDRESS } }));
  deletions = serveDeletion(cloudflare);
  zone = await openZone(join(folder, 'zone'), () => cloudflare.rig!);
  items = [{ metadata: { name: 'team\u001b[2J\nforged' }, spec: {} }];
  zone.rule = ({ url }, response) => {
    if (cloudflare.bindings === undefined) return response.writeHead(404).end();
    if (url!.endsWith('/info')) return response.end(JSON.stringify({ keyId }));
    if (url!.includes('/clusters?')) return response.end(JSON.stringify({ metadata: {}, items }));
    return response.writeHead(500).end('no quorum');
  };
  env = { ...zone.env, ...(await cloudflare.listen()) };
  mkdirSync(join(folder, '.gunwale/cloudflare'), { recursive: true });
  write(RECORD, JSON.stringify({ name: 'gunwale', url: ADDRESS, placement: '{}' }));
  write('.gunwale/cloudflare/root.key', KEY);
  write('.gunwale/kubeconfig', kubeconfig(ADDRESS, undefined, { token: 'token' }));
});

afterEach(async () => {
  zone.close();
  await cloudflare.close();
  rmSync(folder, { recursive: true, force: true });
});

async function expectRefusal(args: string[], message: RegExp, more?: NodeJS.ProcessEnv): Promise<void> {
  const { code, stderr } = await destroy(args, more);
  expect(stderr).toMatch(message);
  expect([code, deletions.requests, has('.gunwale/kubeconfig')]).toEqual([1, [], true]);
}

async function expectDeletion(args: string[], more?: NodeJS.ProcessEnv): Promise<Outcome> {
  const outcome = await destroy(args, more);
  expect([outcome.code, cloudflare.bindings], outcome.stderr).toEqual([0, undefined]);
  return outcome;
}

/** Types `keys` at the first question, in a pseudo-terminal. Returns the exit status. */
async function inTerminal(keys: string): Promise<number> {
  const command = [process.execPath, projectFile('src/cli/gunwale.mjs'), 'destroy'].map(shellWord).join(' ');
  const child = spawn('script', ['-qec', `exec ${command}`, '/dev/null'], {
    cwd: folder,
    env: { PATH: process.env.PATH, HOME: join(folder, '.home'), ...OFFLINE, ...env },
  });
  child.stdout.on('data', (chunk: Buffer) => chunk.includes('[Y/n]') && child.stdin.write(keys));
  return (await once(child, 'close'))[0];
}

test('a dry run lists escaped names, shows no secret, and changes nothing', async () => {
  const { code, stdout, stderr } = await destroy(['--dry-run', '--yes', '--backup=file']);
  expect(stdout, stderr).toMatch(
    /Account +account\n +Address +https:\/\/gunwale\S+\n +Clusters +team\\u001b\[2J forged/,
  );
  expect([code, deletions.requests, has('file'), has('.gunwale/kubeconfig')]).toEqual([0, [], false, true]);
  for (const secret of [KEY, env.CLOUDFLARE_API_TOKEN!]) expect([stdout, stderr].join()).not.toContain(secret);
});

test.each<[string, string[], RegExp, NodeJS.ProcessEnv?]>([
  ['no terminal and no --yes', [], /terminal or pass --yes/],
  ['another name', ['--yes', '--name=other'], /whose --name is gunwale/],
  ['another key', ['--yes', '--data=ci'], /different root key/, { GUNWALE_ROOT_KEY: generateRootKey() }],
  ['nothing that names the Worker', ['--yes', '--data=mistyped'], /pass --name gunwale/],
  ['a backup without a key', ['--yes', '--data=ci', '--name=gunwale', '--backup=file'], /No backup is possible/],
  ['a backup that fails', ['--yes', '--backup=file'], /no quorum\nThe backup failed, so nothing was deleted/],
])('%s stops it', (_, args, message, more) => expectRefusal(args, message, more));

test("deletion protection on one of the operator's clusters needs --force", async () => {
  const spec = { deletionProtection: true };
  const owned = { name: 'theirs', labels: { [OWNER_LABEL]: 'digest' }, annotations: { [OWNER_ANNOTATION]: 'alice' } };
  items = [{ name: 'prod' }, owned].map((metadata) => ({ metadata, spec }));
  for (const flag of ['--yes', '--dry-run'])
    await expectRefusal([flag], /have deletion protection: prod\. .* or pass --force/);
  const { stdout } = await expectDeletion(['--yes', '--force']);
  expect(stdout).toMatch(/prod \(\w+, protected\)\n +theirs \(\w+, protected\)/);
});

test('behind Access, where no protection can be seen, it needs --force', async () => {
  zone.rule = accessRedirect;
  await expectRefusal(['--yes'], /bypass policy.* pass --force, which also ignores other Workers/);
  await expectDeletion(['--yes', '--force']);
});

test('a Worker that is not Gunwale is refused', async () => {
  cloudflare.bindings = [{ name: 'GUNWALE_URL', type: 'plain_text', text: ADDRESS }];
  await expectRefusal(['--yes', '--force'], /is not Gunwale/);
});

test('the record of another deployment is refused', async () => {
  write(RECORD, JSON.stringify({ name: 'gunwale', url: 'https://gunwale.other.test' }));
  await expectRefusal(['--yes'], /not an address of the Worker/);
});

test('in the wrong account, the files of a running deployment stay', async () => {
  cloudflare.handlers.set('GET scripts/gunwale/versions', () => {
    throw failure(404, 10007, 'This Worker does not exist on your account.');
  });
  await expectRefusal(['--yes'], /still serves the deployment/);
});

test('Workers that depend on it need --force', async () => {
  deletions.dependants = ['portal'];
  await expectRefusal(['--yes'], /Other Workers depend on this one/);
  expect((await expectDeletion(['--yes', '--force'])).stdout).toMatch(/would break:\n +Workers +portal\n/);
});

test('without a key or a data folder it is still removed', async () => {
  const { stdout } = await expectDeletion(['--yes', '--name=gunwale', '--data=ci']);
  expect(stdout).toContain('cannot be listed or backed up, because there is no root key');
  expect([deletions.requests, has('ci')]).toEqual([['false'], false]);
});

test('a broken deployment is removed, also if the login may not list its domains', async () => {
  zone.rule = (_, response) => response.writeHead(500).end('error code: 1101');
  cloudflare.faults.set('GET domains', [403]);
  const { stdout, stderr } = await expectDeletion(['--yes']);
  expect(stdout).toMatch(/cannot be listed or backed up.*1101/);
  expect(stderr).toContain('custom domains could not be looked up');
  expect(has('.gunwale/kubeconfig')).toBe(false);
});

test('a rejected deletion keeps the files, and a later run finishes after the Worker is gone', async () => {
  cloudflare.handlers.set('DELETE services/gunwale', () => {
    throw failure(400, 10013, 'Try later');
  });
  await expectRefusal(['--yes'], /Try later.*may still exist/s);
  cloudflare.bindings = undefined;
  expect((await expectDeletion(['--yes'])).stdout).toContain('does not exist in this account');
  expect([has('.gunwale/kubeconfig'), has('.gunwale/cloudflare/root.key')]).toEqual([false, true]);
});

test('in a terminal, Ctrl-C and Ctrl-D cancel, and the name is the only confirmation', async () => {
  expect([await inTerminal('\u0003'), await inTerminal('\u0004'), deletions.requests]).toEqual([130, 1, []]);
  expect([await inTerminal('n\ngunwale\n'), deletions.requests]).toEqual([0, ['false']]);
});

function addStaging(): MockCloudflare {
  const staging = Object.assign(new MockCloudflare(), { name: 'gunwale-staging', bindings: cloudflare.bindings });
  serveDeletion(staging);
  cloudflare.others = [staging];
  return staging;
}

test.each(['the environment', '.env'])('CLOUDFLARE_ENV in %s selects what is checked and deleted', async (place) => {
  const staging = addStaging();
  if (place === '.env') write(place, 'CLOUDFLARE_ENV=staging\n');
  const more = { GUNWALE_ROOT_KEY: KEY, ...(place !== '.env' && { CLOUDFLARE_ENV: 'staging' }) };
  const { stdout, stderr } = await destroy(['--yes', '--data=ci'], more);
  expect(stdout, stderr).toContain('Deleted the Worker gunwale-staging ');
  expect([staging.bindings, cloudflare.requests]).toEqual([undefined, ['GET /accounts/account', 'GET domains']]);
});

test('after staging is deleted, its data folder does not turn to production', async () => {
  addStaging();
  expect((await destroy(['--yes'], { CLOUDFLARE_ENV: 'staging' })).code).toBe(0);
  expect((await destroy(['--yes'])).stderr).toContain('belongs to the Worker gunwale-staging');
  expect(deletions.requests).toEqual([]);
});

test.each([
  ['GET scripts/gunwale/references', 429],
  ['GET tails/by-consumer/gunwale', 403],
  ['GET workers/gunwale', 500],
  ['GET domains', 503],
  ['GET scripts/gunwale/versions', 500],
])('one failure of %s with %i stops it', (route, status) => {
  cloudflare.faults.set(route, [status]);
  return expectRefusal(['--yes'], /be looked up \(Injected/);
});

test('a Worker that was bound to it after the lookup is not broken', async () => {
  cloudflare.handlers.set('GET scripts/gunwale/references', () => ({}));
  deletions.dependants = ['portal'];
  expect((await destroy(['--yes'])).stderr).toContain('The Worker is in use');
  expect(deletions.requests).toEqual(['false']);
});

test('a Worker that was replaced after the lookup is not deleted', () => {
  cloudflare.handlers.set('GET tails/by-consumer/gunwale', () => {
    cloudflare.bindings![1]!.text = '{"keyId":"other"}';
    return [];
  });
  return expectRefusal(['--yes'], /has changed since it was checked/);
});

test("with wrangler's login, it acts on the only account, and never on a cached choice of several", async () => {
  for (const path of ['.home/.wrangler/config', 'node_modules/.cache/wrangler'])
    mkdirSync(join(folder, path), { recursive: true });
  write(
    '.home/.wrangler/config/default.toml',
    `oauth_token = "${env.CLOUDFLARE_API_TOKEN}"\nexpiration_time = "2999-01-01T00:00:00Z"\n`,
  );
  write('node_modules/.cache/wrangler/wrangler-account.json', '{"account":{"id":"other","name":"other"}}');
  const accounts = ['account', 'other'].map((id) => ({ id, name: id }));
  cloudflare.handlers
    .set('GET /user', () => ({ email: 'ann@example.test' }))
    .set('GET /accounts', () => accounts)
    .set('GET /memberships', () => accounts.map((account) => ({ account })));
  const login = { CLOUDFLARE_API_TOKEN: undefined, CLOUDFLARE_ACCOUNT_ID: undefined };
  await expectRefusal(['--yes'], /has 2 Cloudflare accounts/, login);
  accounts.pop();
  await expectDeletion(['--yes'], login);
  const logs = join(folder, '.home/.wrangler/logs');
  const texts = readdirSync(logs).map((name) => readFileSync(join(logs, name), 'utf8'));
  expect(texts).not.toEqual([]);
  expect(texts.join()).not.toContain(env.CLOUDFLARE_API_TOKEN);
});
