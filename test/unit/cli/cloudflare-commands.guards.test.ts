/**
 * The guards of `gunwale deploy` and `gunwale destroy`. The commands run in this process, against an account and a
 * deployment in memory. `test/edge/{deploy,destroy}-guards.scenario.ts` run them with the real wrangler.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { Command } from 'commander';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { OWNER_ANNOTATION, OWNER_LABEL } from '../../../src/apiserver/tenants/cluster-resource.ts';
import { generateRootKey } from '../../../src/apiserver/tenants/root-key.ts';
import { declareDeployFlags } from '../../../src/cli/deploy/flags.ts';
import { deploy } from '../../../src/cli/deploy/index.ts';
import { readRecord, writeRecord } from '../../../src/cli/deploy/state.ts';
import { query, upload } from '../../../src/cli/deploy/wrangler.ts';
import type { DestroyFlags } from '../../../src/cli/destroy/flags.ts';
import { destroy } from '../../../src/cli/destroy/index.ts';
import { ApiError, BlockedError, Client } from '../../../src/cli/shared/client.ts';
import { send } from '../../../src/cli/shared/http.ts';
import { kubeconfig } from '../../../src/local/kubeconfig/kubeconfig.ts';
import { folderAccountId, loadDotEnv, wranglerScript } from '../../../src/local/wrangler.ts';
import { temporaryFolder } from '../../support/temporary.ts';
import { ADDRESS, DOMAIN, MemoryAccount, ROOT_KEY } from './memory-account.ts';

vi.mock('../../../src/cli/shared/http.ts', () => ({ send: vi.fn() }));
vi.mock('../../../src/cli/deploy/wrangler.ts', () => ({ upload: vi.fn(), query: vi.fn(), bundleOnly: vi.fn() }));
vi.mock('../../../src/cli/deploy/zones.ts', async (original) => ({ ...(await original()), ingressProblem: vi.fn() }));
vi.mock('../../../src/local/process/signals.ts', async (original) => ({ ...(await original()), STOP_SIGNALS: [] }));
vi.mock('node:timers/promises', () => ({ setTimeout: async () => {} }));
vi.mock('../../../src/local/wrangler.ts', () => ({
  loadDotEnv: vi.fn(),
  folderAccountId: vi.fn(),
  wranglerScript: vi.fn(),
  environmentConfig: () => ({
    config: { name: 'gunwale', main: 'worker.ts', observability: { logs: { invocation_logs: false } } },
    section: {},
  }),
}));

const RECORD = {
  name: 'gunwale',
  url: ADDRESS,
  placement: '{}',
  worker: 'gunwale',
  workerAccountId: 'acme',
  flags: {},
};
const UNSET = ['CLOUDFLARE_ENV', 'CF_ACCOUNT_ID', 'CLOUDFLARE_API_KEY', 'CF_API_KEY', 'CLOUDFLARE_API_HEADERS'];
let account: MemoryAccount;
let data: string;
let printed: string;

beforeEach(async () => {
  account = await MemoryAccount.withDeployment();
  data = temporaryFolder({
    'cloudflare/deployment.json': JSON.stringify(RECORD),
    kubeconfig: kubeconfig(ADDRESS, undefined, { token: 'token' }),
  });
  printed = '';
  for (const stream of [process.stdout, process.stderr])
    vi.spyOn(stream, 'write').mockImplementation((text) => {
      printed += String(text);
      return true;
    });
  vi.spyOn(process.stdout, 'on').mockReturnThis();
  for (const name of [...UNSET, 'CLOUDFLARE_AUTH_PROFILE']) vi.stubEnv(name, undefined);
  vi.stubEnv('HOME', temporaryFolder({ '.wrangler/keep': '' }));
  vi.stubEnv('CLOUDFLARE_API_TOKEN', 'api-token');
  vi.stubEnv('CLOUDFLARE_ACCOUNT_ID', 'acme');
  vi.stubEnv('GUNWALE_ROOT_KEY', ROOT_KEY);
  vi.mocked(send).mockImplementation((url, options) => account.respond(url, options));
  vi.mocked(upload).mockImplementation((config) => account.upload(config));
  vi.spyOn(Client.prototype, 'text').mockImplementation(async (method, path) =>
    JSON.stringify(account.serve(method, path)),
  );
  vi.spyOn(Client.prototype, 'transfer').mockImplementation((method, path, options) =>
    account.transfer(method, path, options?.body),
  );
});

afterEach(() => {
  vi.restoreAllMocks();
  vi.resetAllMocks();
  vi.unstubAllEnvs();
});

/** A data folder that does not exist, as on a second machine. */
const freshFolder = (): string => join(temporaryFolder(), 'data');

const typed = (keys: string, isTTY: boolean): typeof process.stdin =>
  Object.assign(Readable.from([keys]), { isTTY }) as typeof process.stdin;

describe('destroy', () => {
  const run = (flags: Partial<DestroyFlags> = {}): Promise<void> => destroy({ data, yes: true, ...flags });
  const hasKubeconfig = (): boolean => existsSync(join(data, 'kubeconfig'));

  async function expectRefusal(message: string | RegExp, flags?: Partial<DestroyFlags>): Promise<void> {
    await expect(run(flags)).rejects.toThrow(message);
    expect([account.deletions, hasKubeconfig()]).toEqual([[], true]);
  }

  async function expectDeletion(flags?: Partial<DestroyFlags>): Promise<void> {
    await run(flags);
    expect(account.deletions).toEqual([`gunwale?force=${flags?.force === true}`]);
  }

  test('deletes the Worker without force, and then its kubeconfig', async () => {
    await expectDeletion();
    expect([hasKubeconfig(), readRecord(data).worker]).toEqual([false, 'gunwale']);
    expect(printed).toContain('Using the Cloudflare account Acme (acme).');
  });

  test('changes nothing in a dry run, and prints no secret', async () => {
    await run({ dryRun: true });
    expect([account.deletions, hasKubeconfig()]).toEqual([[], true]);
    for (const secret of [ROOT_KEY, 'api-token']) expect(printed).not.toContain(secret);
  });

  test('needs a terminal or --yes', async () => {
    vi.spyOn(process, 'stdin', 'get').mockReturnValue(typed('n\ngunwale\n', false));
    await expectRefusal('terminal or pass --yes', { yes: undefined });
  });

  test("needs the Worker's name in a terminal", async () => {
    const stdin = vi.spyOn(process, 'stdin', 'get').mockReturnValue(typed('n\nyes\n', true));
    await expectRefusal("not the Worker's name", { yes: undefined });
    stdin.mockReturnValue(typed('n\ngunwale\n', true));
    await expectDeletion({ yes: undefined });
  });

  test('refuses another name than that of the data folder', () =>
    expectRefusal('whose --name is gunwale', { name: 'other' }));

  test('refuses another root key', () => {
    vi.stubEnv('GUNWALE_ROOT_KEY', generateRootKey());
    return expectRefusal('different root key');
  });

  test('refuses a key that the server rejects, if the Worker has no fingerprint', () => {
    account.setMetadata({ keyId: undefined });
    account.deploymentError = new ApiError(401, 'Unauthorized');
    return expectRefusal('different root key');
  });

  test('needs something that names the Worker', async () => {
    vi.stubEnv('GUNWALE_ROOT_KEY', undefined);
    await expectRefusal('pass --name gunwale', { data: freshFolder() });
    await expectDeletion({ data: freshFolder(), name: 'gunwale' });
  });

  test('stops if the backup is impossible, fails or would replace another file', async () => {
    const backup = join(temporaryFolder(), 'backup');
    await expectRefusal('is not a backup', { backup: join(data, 'kubeconfig') });
    await expectRefusal('The backup failed, so nothing was deleted', { backup });
    vi.stubEnv('GUNWALE_ROOT_KEY', undefined);
    await expectRefusal('No backup is possible', { backup });
  });

  test("needs --force while one of the operator's clusters is protected", async () => {
    const owned = { name: 'theirs', labels: { [OWNER_LABEL]: 'digest' }, annotations: { [OWNER_ANNOTATION]: 'ann' } };
    account.clusters = [{ name: 'prod' }, owned].map((metadata) => ({ metadata, spec: { deletionProtection: true } }));
    await expectRefusal('have deletion protection: prod. ');
    await expectDeletion({ force: true });
  });

  test.each(['/info', '/clusters?'])('needs --force if Cloudflare blocks %s', async (path) => {
    [account.deploymentError, account.failingPath] = [new BlockedError(503, 'spending limit'), path];
    await expectRefusal(/nor checked for deletion protection.*spending limit/);
    await expectDeletion({ force: true });
  });

  test('refuses a Worker that is not Gunwale', () => {
    account.bindings = [{ name: 'GUNWALE_URL', type: 'plain_text', text: ADDRESS }];
    return expectRefusal('is not Gunwale', { force: true });
  });

  test('refuses the record of another deployment', () => {
    writeRecord(data, { ...RECORD, url: 'https://gunwale.other.test' });
    return expectRefusal('not an address of the Worker');
  });

  test('keeps the files of a deployment that runs in another account', async () => {
    account.bindings = undefined;
    await expectRefusal('still serves the deployment');
    account.deploymentError = new ApiError(404, 'Not found');
    await run();
    expect(hasKubeconfig()).toBe(false);
  });

  test('needs --force if other Workers depend on it', async () => {
    account.dependants = ['portal'];
    await run({ dryRun: true });
    expect(printed).toContain('this command would refuse. Other Workers depend on this one');
    await expectRefusal('Other Workers depend on this one');
    await expectDeletion({ force: true });
  });

  test.each([
    ['references', 429],
    ['tails', 403],
    ['workers/workers/', 403],
    ['domains', 403],
    ['routes', 500],
    ['versions', 500],
  ])('stops if the lookup of %s fails with %i', (path, status) => {
    account.setMetadata({ domain: DOMAIN });
    account.faults.set(path, status);
    return expectRefusal('be looked up (Injected');
  });

  test('spares a Worker that was replaced after the lookup', () => {
    account.onRequest = (path) => path.includes('tails') && account.setMetadata({ keyId: 'other' });
    return expectRefusal('has changed since it was checked');
  });

  test('keeps the files if the deletion is rejected', async () => {
    account.faults.set('force=', 400);
    await expectRefusal('may still exist');
  });
});

describe('the choice of Worker and account', () => {
  const run = (flags: Partial<DestroyFlags> = {}): Promise<void> => destroy({ data, yes: true, ...flags });

  test('follows CLOUDFLARE_ENV in .env for every request', async () => {
    vi.mocked(loadDotEnv).mockImplementation(() => void vi.stubEnv('CLOUDFLARE_ENV', 'staging'));
    await run({ data: freshFolder() });
    expect(account.deletions).toEqual(['gunwale-staging?force=false']);
    expect(account.requests.filter((path) => /gunwale(?!-staging)/.test(path))).toEqual([]);
  });

  test.each([
    ['CLOUDFLARE_ENV', 'staging', 'belongs to the Worker gunwale, not to gunwale-staging'],
    ['CLOUDFLARE_ACCOUNT_ID', 'other', 'belongs to the account acme, not to other'],
    ['CLOUDFLARE_ENV', 'a/../gunwale', 'is not the name of a Worker'],
  ])('refuses %s=%s for the data folder of another deployment', async (name, value, message) => {
    vi.stubEnv(name, value);
    await expect(run()).rejects.toThrow(message);
    expect(account.requests).toEqual([]);
  });

  test("takes the account of the folder's configuration, unless the variable names one", async () => {
    vi.mocked(folderAccountId).mockReturnValue('theirs');
    vi.mocked(query).mockResolvedValue({ accounts: [{ id: 'login' }] });
    await run({ data: freshFolder(), dryRun: true });
    expect(printed).toContain('wrangler would use the account theirs');
    vi.stubEnv('CLOUDFLARE_ACCOUNT_ID', undefined);
    await run({ data: freshFolder(), dryRun: true });
    expect([...new Set(account.requests.map((path) => path.split('/')[2]))]).toEqual(['acme', 'theirs']);
  });

  test("never guesses among a login's accounts", async () => {
    vi.stubEnv('CLOUDFLARE_ACCOUNT_ID', undefined);
    vi.mocked(query).mockResolvedValue({ accounts: [{ id: 'acme' }, { id: 'other' }] });
    await expect(run({ data: freshFolder() })).rejects.toThrow('has 2 Cloudflare accounts');
    expect(account.requests).toEqual([]);
  });

  test("gives wrangler the folder's profile, and nothing that could redirect it", async () => {
    const real = await vi.importActual<{ query: typeof query }>('../../../src/cli/deploy/wrangler.ts');
    const folder = temporaryFolder({
      'wrangler.js': 'console.log(JSON.stringify({ env: process.env, args: process.argv }))',
      '.wrangler/profiles/directory-bindings.json': JSON.stringify({ [process.cwd()]: 'work' }),
    });
    vi.mocked(wranglerScript).mockReturnValue(join(folder, 'wrangler.js'));
    vi.stubEnv('HOME', folder);
    const withheld = ['CLOUDFLARE_ENV', 'WRANGLER_CI_OVERRIDE_NAME', 'GUNWALE_ROOT_KEY', 'GUNWALE_NEW_ROOT_KEY'];
    for (const name of withheld) vi.stubEnv(name, 'set');
    const { env, args } = await real.query<{ env: NodeJS.ProcessEnv; args: string[] }>({ name: 'a', main: 'b' }, []);
    expect(withheld.filter((name) => name in env)).toEqual([]);
    expect(env.CLOUDFLARE_AUTH_PROFILE).toBe('work');
    expect(args).toContain(`--env-file=${join(env.WRANGLER_CACHE_DIR ?? '', 'empty.env')}`);
  });
});

describe('deploy', () => {
  function run(...args: string[]): Promise<void> {
    const command = new Command().exitOverride();
    const flags = declareDeployFlags(command);
    command.parse([`--data=${freshFolder()}`, '--timeout=1s', ...args], { from: 'user' });
    return deploy(flags());
  }

  async function expectRefusal(message: string, ...args: string[]): Promise<void> {
    await expect(run(...args)).rejects.toThrow(message);
    expect([account.uploads, account.updates]).toEqual([[], []]);
  }

  test('records its Worker and account in the data folder', async () => {
    const folder = freshFolder();
    await run(`--data=${folder}`);
    expect(readRecord(folder)).toMatchObject({ worker: 'gunwale', workerAccountId: 'acme', url: ADDRESS });
    expect(account.uploads).toMatchObject([{ name: 'gunwale', account_id: 'acme' }]);
  });

  test('refuses a Worker that is not Gunwale', () => {
    account.bindings = [];
    return expectRefusal('exists and is not Gunwale');
  });

  test("needs the Worker's root key, and makes none in CI", async () => {
    vi.stubEnv('GUNWALE_ROOT_KEY', generateRootKey());
    await expectRefusal('different root key');
    vi.stubEnv('GUNWALE_ROOT_KEY', undefined);
    await expectRefusal('already has a root key');
    account.bindings = undefined;
    vi.stubEnv('CI', 'true');
    await expectRefusal('GUNWALE_ROOT_KEY');
  });

  test("stops if the Worker's addresses cannot be read", () => {
    account.faults.set('routes', 500);
    return expectRefusal('An upload could reset them');
  });

  test('does not take back a domain that has moved', async () => {
    account.setMetadata({ domain: DOMAIN });
    await expectRefusal('is no longer a domain of the Worker gunwale');
    account.domains = [{ hostname: DOMAIN, service: 'other' }];
    await expectRefusal('now belongs to the Worker other');
    await expectRefusal('now belongs to the Worker other', `--domain=${DOMAIN}`);
    account.faults.set('domains', 403);
    await expectRefusal(`The owner of ${DOMAIN} cannot be looked up`);
  });

  test('does not publish a domain that is in place, which could move during the upload', async () => {
    account.setMetadata({ domain: DOMAIN });
    account.domains = [{ hostname: DOMAIN, service: 'gunwale' }];
    await run();
    expect(account.uploads[0]!.routes).toEqual([]);
  });

  test('needs the zone of a new domain before the upload', async () => {
    account.hasZone = false;
    await expectRefusal(`no zone for ${DOMAIN}`, `--domain=${DOMAIN}`);
    account.hasZone = true;
    await run(`--domain=${DOMAIN}`);
    expect(account.domains).toEqual([{ hostname: DOMAIN, service: 'gunwale' }]);
  });

  test('sets the log settings that the upload has not', async () => {
    await run();
    expect(account.settings).toMatchObject({ observability: { logs: { invocation_logs: false } } });
  });

  test('names each difference from the plan', async () => {
    account.onRequest = () => {
      if (account.uploads.length === 0) return;
      account.settings = { observability: { logs: { invocation_logs: true } } };
      account.domains = [];
      account.bindings = [
        { name: 'GUNWALE_URL', type: 'plain_text', text: 'https://other.test' },
        { name: 'EGRESS', type: 'vpc_service' },
      ];
    };
    const message = await run(`--domain=${DOMAIN}`, '--no-workers-dev').then(String, String);
    for (const difference of [
      'invocation_logs is true',
      'the binding GUNWALE_ROOT_KEY is missing',
      'the binding GUNWALE_URL has another value',
      'the binding EGRESS was not removed',
      'workers.dev is on',
      `${DOMAIN} does not lead to it`,
    ])
      expect(message).toContain(difference);
  });

  test('removes an ingress domain only after its route', async () => {
    account.bindings!.push({ name: 'GUNWALE_INGRESS_DOMAIN', type: 'plain_text', text: 'apps.test' });
    account.routes = [{ pattern: '*.apps.test/*' }];
    await expectRefusal('*.apps.test/* would serve the API', '--no-ingress-domain');
    account.routes = [];
    await run('--no-ingress-domain');
    expect(account.uploads).toMatchObject([{ vars: { GUNWALE_INGRESS_DOMAIN: '' } }]);
  });

  describe('from a second machine', () => {
    const UNDOING = '--requestheader-allowed-names=a';

    beforeEach(() => {
      const settings = { authentication: { anonymous: { enabled: false } } };
      account.cluster = { ...account.cluster, settings, flags: { 'anonymous-auth': 'false' } };
    });

    test('warns before the upload of a stored flag that it would undo', async () => {
      vi.mocked(upload).mockRejectedValue(new Error('uploading'));
      await expect(run(UNDOING)).rejects.toThrow('uploading');
      expect(printed).toContain('undoes stored settings of cluster default: --anonymous-auth.');
    });

    test('warns after the upload if the earlier code did not respond', async () => {
      account.deploymentError = new ApiError(500, 'broken');
      account.onRequest = () => {
        if (account.uploads.length > 0) account.deploymentError = undefined;
      };
      await run(UNDOING);
      expect(printed).toContain('undoes stored settings of cluster default: --anonymous-auth.');
    });

    test('keeps the stored flags of other groups', async () => {
      await run('--event-ttl=1h');
      expect(account.updates).toMatchObject([
        { settings: { flags: { 'anonymous-auth': 'false', 'event-ttl': '1h' } } },
      ]);
      expect(printed).not.toContain('undoes');
    });
  });

  test('stops at once where Cloudflare blocks the deployment', async () => {
    account.deploymentError = new BlockedError(503, 'spending limit');
    await expect(run()).rejects.toThrow('spending limit');
    expect(vi.mocked(Client.prototype.text).mock.calls.length).toBe(1);
  });
});
