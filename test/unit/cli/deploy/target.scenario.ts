import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { chooseWorker } from '../../../../src/cli/deploy/target.ts';
import { environmentConfig } from '../../../../src/local/wrangler.ts';
import { temporaryFolder } from '../../../support/temporary.ts';

function choose(files: Record<string, string>, flags = {}, record = {}): string {
  vi.spyOn(process, 'cwd').mockReturnValue(temporaryFolder(files));
  const { config } = chooseWorker({ data: 'data', ...flags }, { flags: {}, ...record });
  return `${config.account_id}/${config.name}`;
}

beforeEach(() => {
  for (const name of ['CLOUDFLARE_ENV', 'CLOUDFLARE_ACCOUNT_ID', 'CF_ACCOUNT_ID']) vi.stubEnv(name, undefined);
  vi.spyOn(process.stderr, 'write').mockReturnValue(true);
});

afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
});

test('.env.local overrides .env, and variables are expanded', () => {
  const files = { '.env': 'STAGE=b\nCLOUDFLARE_ENV=a\nCF_ACCOUNT_ID=acme', '.env.local': 'CLOUDFLARE_ENV=$STAGE' };
  expect(choose(files, { name: 'own' })).toBe('acme/own-b');
});

test("the process overrides the files, and an earlier release's data folder still reaches its environment", () => {
  vi.stubEnv('CLOUDFLARE_ENV', 'staging');
  const record = { name: 'gunwale', accountId: 'acme', url: 'https://staging.test' };
  expect(choose({ '.env': 'CLOUDFLARE_ENV=a' }, {}, record)).toBe('acme/gunwale-staging');
});

test.each([
  ['account_id = "theirs"', undefined, 'theirs', ''],
  ['account_id = ""', undefined, 'undefined', ''],
  ['account_id = "theirs"', 'acme', 'acme', 'wrangler would use the account theirs'],
  ['[broken', undefined, 'undefined', 'cannot be read'],
])(
  "with %s in the folder's configuration and the variable %s, the account is %s",
  (toml, variable, account, warning) => {
    vi.stubEnv('CLOUDFLARE_ACCOUNT_ID', variable);
    expect(choose({ 'wrangler.toml': toml })).toBe(`${account}/gunwale`);
    const printed = vi.mocked(process.stderr.write).mock.calls.join();
    expect(printed).toEqual(warning && expect.stringContaining(warning));
  },
);

test('an environment cannot add to the paths of requests', () => {
  expect(() => choose({ '.env': 'CLOUDFLARE_ENV=a/../gunwale' })).toThrow('is not the name of a Worker');
});

test("an environment's section inherits settings, but no bindings", () => {
  const settings = { name: 'top', main: 'src/worker.ts', minify: true, keep_vars: true };
  const env = { staging: { name: 'own', vars: { B: 'b' } } };
  const top = { ...settings, vars: { A: 'a' }, r2_buckets: [{ binding: 'SNAPSHOTS', bucket_name: 'production' }], env };
  const file = join(temporaryFolder({ 'wrangler.json': JSON.stringify(top) }), 'wrangler.json');
  expect(environmentConfig('staging', file)).toEqual({
    config: { ...settings, main: expect.stringContaining(settings.main), vars: { B: 'b' } },
    section: env.staging,
  });
  expect(() => environmentConfig('other', file)).toThrow('has no such environment');
});
