/** The commands of docs/sign-in.md, with kubectl and a real OpenID provider. */
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { projectFile } from '../../../src/local/project.ts';
import { authority } from '../../support/authority.ts';
import { codeBlocksOf, readPage } from '../../support/markdown.ts';
import { browse, type PeopleProvider, startPeopleProvider } from '../auth/people-provider.ts';
import { launch, outputOf, type Running } from './run.ts';

const [SET_UP, WHO_AM_I, REMOVE] = codeBlocksOf(readPage('docs/sign-in.md')).map(({ text }) => text.trim());
const OPERATOR = { KUBECONFIG: '.gunwale/operator.kubeconfig' };

const folder = mkdtempSync(join(tmpdir(), 'gunwale-'));
let ca: string;
let provider: PeopleProvider;
let server: Running;

/** Runs a script on the machine of `user`. */
function shell(user: string, script: string, env: object = {}): Running {
  const PATH = [join(folder, 'bin'), process.env.PATH].join(delimiter);
  return launch(['bash', '-ec', script], folder, { PATH, HOME: join(folder, user), KUBECONFIG: 'none', ...env });
}
const asOperator = (script: string): Promise<string> => outputOf(shell('operator', script, OPERATOR));
const whoAmI = (user: string, env?: object): Running => shell(user, `${WHO_AM_I} -o json`, env);
const identity = async (running: Running): Promise<object> => JSON.parse(await outputOf(running)).status.userInfo;
const cacheFiles = (user: string): string[] => globSync(join(folder, user, '.cache/gunwale/*/*.json'));

async function signIn(running: Running, user?: string): Promise<Running> {
  await browse(/Sign in at (\S+)/.exec(await running.printed('Sign in at '))![1]!, ca, user);
  return running;
}

async function failure({ ended }: Running): Promise<string> {
  const { code, stderr } = await ended;
  expect(code).toBe(1);
  return stderr;
}

function editCache(user: string, change: object): void {
  for (const file of cacheFiles(user))
    writeFileSync(file, JSON.stringify({ ...JSON.parse(readFileSync(file, 'utf8')), ...change }));
}

beforeAll(async () => {
  const issuer = await authority('provider');
  ca = issuer.certificate;
  provider = await startPeopleProvider(issuer);
  writeFileSync(join(folder, 'ca.pem'), ca);
  mkdirSync(join(folder, 'bin'));
  symlinkSync(projectFile('src/cli/gunwale.mjs'), join(folder, 'bin/gunwale'));
  server = shell('operator', 'exec gunwale start --port=0 --replicas=1');
  await server.printed('Ready after');
  expect(await failure(shell('operator', 'gunwale cluster kubeconfig default --exec'))).toContain('needs an OIDC');
  await asOperator(SET_UP!.replace('https://id.example.com', `${provider.url} --oidc-ca-file ca.pem`));
}, 120_000);

afterAll(async () => {
  await server?.stop();
  provider?.close();
  rmSync(folder, { recursive: true, force: true });
});

test('concurrent commands open one browser, and the cache is private', async () => {
  expect(await asOperator('gunwale cluster credentials team -o json')).not.toContain('expiresAt');
  writeFileSync(join(folder, 'bin/browser'), '#!/bin/sh\necho "$1" >>opened\n', { mode: 0o755 });
  const both = shell('ann', `${WHO_AM_I} >first & ${WHO_AM_I} -o json; wait $!`, { BROWSER: 'browser' });
  const user = { username: 'ann@example.com', groups: ['oidc:developers', 'system:authenticated'] };
  expect(await identity(await signIn(both, 'ann'))).toMatchObject(user);
  expect(readFileSync(join(folder, 'opened'), 'utf8')).toMatch(/^\S+code_challenge_method=S256\S*\n$/);
  expect(await identity(whoAmI('ann'))).toMatchObject(user);
  expect(provider.grants()).toBe(1);
  expect((await asOperator('gunwale cluster credentials team -o json')).match(/expiresAt/g)).toHaveLength(1);
  expect(cacheFiles('ann').map((file) => statSync(file).mode & 0o777)).toEqual([0o600, 0o600]);
});

test('expired and revoked tokens are renewed without asking', async () => {
  const before = provider.grants();
  editCache('ann', { renewAt: 0 });
  await outputOf(whoAmI('ann'));
  expect(provider.grants()).toBe(before + 1);
  editCache('ann', { token: 'rejected' });
  await outputOf(whoAmI('ann'));
  expect(provider.grants()).toBe(before + 2);
});

test('a rejected refresh token starts a new sign-in, which can be cancelled', async () => {
  editCache('ann', { renewAt: 0, refreshToken: 'rejected' });
  const env = { BROWSER: 'true' };
  const plugin = `gunwale ${JSON.parse(readFileSync(join(folder, 'team.kubeconfig'), 'utf8')).users[0].user.exec.args.join(' ')}`;
  expect(await failure(await signIn(shell('ann', plugin, env)))).toContain('failed: access_denied');
  await outputOf(await signIn(whoAmI('ann', env), 'ann'));
});

test('a machine without a display uses a device code', async () => {
  const running = await signIn(whoAmI('bob'), 'bob');
  expect(await identity(running)).toMatchObject({ username: 'bob@example.com' });
  expect((await running.ended).stderr).toMatch(/with the code [A-Z]{4}-[A-Z]{4}/);
});

test('jobs on one runner keep their own identities', async () => {
  expect(await identity(whoAmI('runner', provider.jobEnv('bob')))).toMatchObject({ username: 'bob@example.com' });
  const create = 'gunwale cluster kubeconfig team --kubeconfig team.kubeconfig';
  expect(await failure(shell('runner', create, provider.jobEnv('bob')))).toContain('"clusters/kubeconfig"');
  expect(await failure(whoAmI('runner', provider.jobEnv('eve')))).toContain('cannot create resource "clusters/login"');
  expect(await failure(whoAmI('runner', { GITHUB_ACTIONS: 'true' }))).toContain('id-token: write');
});

test("an owner manages clusters with one kubeconfig, and no cluster receives the provider's token", async () => {
  await asOperator(`kubectl create clusterrole creator --verb=create --resource=clusters.tenancy.gunwale.dev
    kubectl create clusterrolebinding creator --clusterrole=creator --user=ann@example.com
    gunwale cluster kubeconfig system --exec >system.kubeconfig`);
  const script = `gunwale cluster create anns >&2
    gunwale cluster kubeconfig anns --exec >anns.kubeconfig
    gunwale doctor --kubeconfig anns.kubeconfig --only authentication >&2
    kubectl --kubeconfig anns.kubeconfig auth whoami -o json`;
  expect(await identity(shell('ann', script, { GUNWALE_KUBECONFIG: 'system.kubeconfig' }))).toMatchObject({
    username: 'ann@example.com',
    groups: ['system:masters', 'system:authenticated'],
  });
  // The cluster would respond to the provider's token with 401.
  const replicas = 'gunwale replicas --cluster anns --kubeconfig system.kubeconfig';
  expect(await failure(shell('ann', replicas))).toContain("403: forbidden: only the deployment's operator");
});

test('a removed user is locked out at once', async () => {
  await asOperator(REMOVE!);
  expect(await failure(whoAmI('ann'))).toContain('does not own this cluster');
  await outputOf(whoAmI('bob'));
});

test.each([
  ['team --exec --expires 2h', 'at most 1h'],
  ['team --oidc-scope email', 'need --exec'],
  ['team --exec --oidc-client-id other', 'does not accept the client id other, only: gunwale'],
  ['team --exec --oidc-redirect-url http://example.com', 'must be http:// on 127.0.0.1'],
  ['missing --exec', '"missing" not found'],
])('kubeconfig %s is refused', async (args, reason) => {
  expect(await failure(shell('operator', `gunwale cluster kubeconfig ${args}`))).toContain(reason);
});
