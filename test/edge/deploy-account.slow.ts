/** `gunwale deploy` and `destroy` with real wrangler: which account they use, and what the account's settings do to them. */
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { wranglerScript } from '../../src/local/wrangler.ts';
import { UNKNOWN_HOST_PAGE } from '../../src/protocol/edge.ts';
import { gunwale, launch, type Outcome, outputOf } from '../e2e/cli/run.ts';
import { failure, MockCloudflare } from '../support/cloudflare/api.ts';
import { serveDeletion } from '../support/cloudflare/deletion.ts';
import { accessRedirect, challenge, errorCode } from '../support/cloudflare/gates.ts';
import { INGRESS_DOMAIN, openZone, type Rule, type Zone } from '../support/cloudflare/zone.ts';
import { temporaryFolder } from '../support/temporary.ts';

let folder: string;
let cloudflare: MockCloudflare;
let zone: Zone;
let env: NodeJS.ProcessEnv;

const run = (...args: string[]): Promise<Outcome> => gunwale(args, join(folder, 'project/below'), env).ended;

function write(path: string, text: string): void {
  mkdirSync(dirname(join(folder, path)), { recursive: true });
  writeFileSync(join(folder, path), text);
}

/** Plays a deployment that GUNWALE_CONFIG configures, whose upgrade needs no cluster. */
const deployment: Rule = ({ headers }, response) =>
  headers.host!.endsWith(INGRESS_DOMAIN)
    ? response.writeHead(404).end(UNKNOWN_HOST_PAGE)
    : response.end(
        JSON.stringify({ codeVersion: cloudflare.version, replicas: { current: 3, outdated: 0, unreachable: 0 } }),
      );

beforeEach(async () => {
  folder = temporaryFolder({ 'project/below/file': '' });
  cloudflare = Object.assign(new MockCloudflare(), { runsUploads: false, migration: 'v3' });
  cloudflare.bindings = [{ name: 'GUNWALE_CONFIG', type: 'secret_text', text: '{}' }];
  serveDeletion(cloudflare);
  zone = await openZone(join(folder, 'zone'), () => expect.unreachable());
  zone.rule = deployment;
  env = { ...zone.env, ...(await cloudflare.listen()), HOME: join(folder, 'home') };
});

afterEach(async () => {
  zone.close();
  await cloudflare.close();
});

describe('without a token', () => {
  /** The mock rejects the default login's token. */
  beforeEach(async () => {
    const login = (token: string): string =>
      `oauth_token = "${token}"\nexpiration_time = "2999-01-01T00:00:00.000Z"\nrefresh_token = "r"\nscopes = []\n`;
    env.XDG_CONFIG_HOME = join(folder, 'settings');
    write('settings/.wrangler/config/default.toml', login('of-another-account'));
    write('settings/.wrangler/config/work.toml', login(env.CLOUDFLARE_API_TOKEN!));
    env.CLOUDFLARE_API_TOKEN = undefined;
    await outputOf(
      launch([process.execPath, wranglerScript(), 'auth', 'activate', 'work'], join(folder, 'project'), env),
    );
  });

  test("deploy and destroy use the folder's profile, and name the account first", async () => {
    const named = 'Using the Cloudflare account Mock account (account), with the wrangler profile work.';
    const deploying = gunwale(['deploy'], join(folder, 'project/below'), env);
    cloudflare.onUpload = () => deploying.printed(named);
    const { code, stderr } = await deploying.ended;
    expect([code, cloudflare.uploads.length], stderr).toEqual([0, 1]);
    expect((await run('destroy', '--yes')).stderr).toContain(named);
    expect(cloudflare.bindings).toBeUndefined();
  });

  test('the variable overrides the folder', async () => {
    env.CLOUDFLARE_AUTH_PROFILE = 'default';
    expect((await run('deploy')).stderr).toContain('Cloudflare rejected your credentials');
    expect(cloudflare.uploads).toEqual([]);
  });

  test("of several accounts, the folder's configuration decides", async () => {
    env.CLOUDFLARE_ACCOUNT_ID = undefined;
    const accounts = ['other', 'account'].map((id) => ({ id, name: id }));
    cloudflare.handlers.set('GET /accounts', () => accounts);
    cloudflare.handlers.set('GET /memberships', () => accounts.map((account) => ({ account })));
    cloudflare.handlers.set('GET /user', () => ({ email: 'user@example.test' }));
    const destroy = async (): Promise<string> => (await run('destroy', '--dry-run')).stderr;
    expect(await destroy()).toContain('Your login has 2 Cloudflare accounts');
    write('project/wrangler.toml', 'name = "unrelated"\naccount_id = "other"');
    expect(await destroy()).toContain('Using the Cloudflare account other');
  });
});

test.each([
  ['Access', accessRedirect, /Access tab and make it public with a bypass policy/],
  ['a spending limit', errorCode(1103, 503), /spending limit for Workers: raise it/],
])('behind %s, deploy stops at the first response', async (_, gate, remedy) => {
  let requests = 0;
  zone.rule = (...exchange) => ++requests && gate(...exchange);
  const { code, stderr } = await run('deploy');
  expect([code, requests]).toEqual([1, 1]);
  expect(stderr.trim().split('\n').at(-1)).toMatch(remedy);
  expect(stderr).not.toMatch(/<html|Still waiting/);
});

test.each([
  ['a challenge', challenge, /switch off Bot Fight Mode/],
  ['the browser check', errorCode(1010), /Browser Integrity Check rejected this client/],
])('behind %s, a first deploy names the setting', async (_, gate, remedy) => {
  cloudflare.bindings = undefined;
  zone.rule = gate;
  const { code, stderr } = await run('deploy');
  expect([code, stderr.trim().split('\n').at(-1)]).toEqual([1, expect.stringMatching(remedy)]);
});

test('an upgrade that needs no credentials goes on behind a 403, and names the setting', async () => {
  zone.rule = errorCode(1010);
  const { code, stderr } = await run('deploy');
  expect([code, stderr]).toEqual([0, expect.stringMatching(/Warning: cannot confirm .*Browser Integrity Check/)]);
});

test.each(['--domain=k8s.exmaple.test', '--ingress-domain=apps.exmaple.test'])(
  '%s is refused before the upload',
  async (flag) => {
    cloudflare.zones = ['example.test'];
    const { code, stderr } = await run('deploy', flag);
    expect([code, cloudflare.uploads]).toEqual([1, []]);
    expect(stderr).toContain(`This account has no zone for ${flag.split('=')[1]}, so nothing was uploaded`);
  },
);

test('deploy requests a name below the ingress domain, and says what is missing', async () => {
  cloudflare.zones = [INGRESS_DOMAIN];
  const warning = async (...flags: string[]): Promise<string | undefined> => {
    const { code, stderr } = await run('deploy', ...flags);
    expect(code, stderr).toBe(0);
    return /no Ingress can be reached yet: (.*)/.exec(stderr)?.[1];
  };
  expect(await warning('--name=gunwale', `--ingress-domain=deep.${INGRESS_DOMAIN}`)).toContain(
    'no valid certificate covers',
  );
  cloudflare.routes = [];
  expect(await warning(`--ingress-domain=${INGRESS_DOMAIN}`)).toBeUndefined();
  zone.unknownHosts = /apps\.test/;
  expect(await warning()).toContain(`add a proxied DNS record for *.${INGRESS_DOMAIN}`);
});

test.each([
  ['deploy', 'GET scripts/gunwale/versions', /Admin to create a Worker, and Editor to update/],
  ['deploy', 'POST scripts/gunwale/assets-upload-session', /Admin to create a Worker, and Editor to update/],
  ['deploy --domain=k8s.example.test', 'PUT scripts/gunwale/domains/records', /Workers Routes > Write/],
  ['destroy --yes --name=gunwale', 'DELETE services/gunwale', /Admin to delete a Worker/],
])('%s names the permission that %s needs', async (line, route, permission) => {
  cloudflare.faults.set(route, Array(5).fill(403));
  const { code, stderr } = await run(...line.split(' '));
  expect([code, stderr.trim().split('\n').at(-1)], stderr).toEqual([1, expect.stringMatching(permission)]);
});

test('an upload that is refused for want of a workers.dev subdomain says so', async () => {
  cloudflare.onUpload = () => Promise.reject(failure(400, 10063, 'You need a workers.dev subdomain.'));
  expect((await run('deploy')).stderr).toContain('even for a Worker on your own domain');
});
