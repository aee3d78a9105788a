import { createServer } from 'node:http';
import { expect, onTestFinished, test, vi } from 'vitest';
import { removeAllTokens, TokenCache } from '../../../src/cli/credential/cache.ts';
import type { PluginFlags } from '../../../src/cli/credential/flags.ts';
import { jobToken } from '../../../src/cli/credential/github-actions.ts';
import { signIn } from '../../../src/cli/credential/oidc.ts';
import { listen } from '../../e2e/cli/run.ts';
import { MockProvider } from '../../support/oidc/mock-provider.ts';
import { PROFILES, type Profile, refuse } from '../../support/oidc/profiles.ts';
import { temporaryFolder } from '../../support/temporary.ts';

const ALL = 'openid offline_access groups profile email';
const STRICT = { authorization_response_iss_parameter_supported: true };

function setEnv(variables: Record<string, string | undefined>): void {
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value);
  onTestFinished(() => void vi.unstubAllEnvs());
}

/** A machine without a display, whose user opens each link, and gives up on a page that leads nowhere. */
async function setUp(profile: Profile, flags: PluginFlags = { flow: 'browser' }) {
  const provider = await MockProvider.start(profile);
  const folder = temporaryFolder();
  setEnv({ PATH: folder, BROWSER: '', DISPLAY: '', WAYLAND_DISPLAY: '', SSH_CONNECTION: 'remote' });
  setEnv({ GUNWALE_CACHE_DIR: folder, GUNWALE_OIDC_CLIENT_SECRET: profile.secret?.value });
  let patience: AbortController;
  vi.spyOn(AbortSignal, 'timeout').mockImplementation(() => patience.signal);
  vi.spyOn(process.stderr, 'write').mockImplementation((line) => {
    void provider.follow(String(line)).then((page) => page && patience.abort());
    return true;
  });
  onTestFinished(() => void vi.restoreAllMocks());
  const cache = new TokenCache('account');
  const run = (refreshToken?: string) => {
    patience = new AbortController();
    return signIn(
      { flow: 'auto', ...flags, issuer: provider.issuer, issuerCaData: btoa(provider.ca), clientId: 'gunwale' },
      cache,
      refreshToken,
    );
  };
  return { provider, run, cache };
}

const refusingScopes =
  (pattern: RegExp): Profile['authorize'] =>
  ({ scope }) =>
    pattern.test(scope!) && refuse('invalid_scope');

test.each<[string, Profile, PluginFlags, prompts: number, issued: string]>([
  ['nothing', {}, {}, 1, `device_code: ${ALL}`],
  ['device codes', { device: () => refuse('unauthorized_client') }, {}, 1, `authorization_code: ${ALL}`],
  [
    'device codes with a page',
    { device: () => ({ status: 404, body: 'Not found' }) },
    {},
    1,
    `authorization_code: ${ALL}`,
  ],
  [
    'a device code after the user has entered it',
    { exchange: ({ state }) => !state && refuse('invalid_client', '', 401) },
    {},
    2,
    `authorization_code: ${ALL}`,
  ],
  [
    'PKCE for a device code',
    { device: (given) => 'code_challenge' in given && refuse('invalid_request') },
    {},
    1,
    `device_code: ${ALL}`,
  ],
  [
    'two scopes for a device code',
    { device: refusingScopes(/groups|profile/) },
    {},
    1,
    'device_code: openid offline_access email',
  ],
  [
    'a scope in the browser',
    { authorize: refusingScopes(/profile/) },
    { flow: 'browser' },
    2,
    'authorization_code: openid offline_access groups email',
  ],
  [
    'a scope of the kubeconfig',
    { device: refusingScopes(/roles/) },
    { scope: ['roles', 'email'] },
    1,
    'device_code: openid email',
  ],
  [
    'offline tokens',
    { exchange: PROFILES.Keycloak.exchange },
    { flow: 'browser' },
    2,
    'authorization_code: openid groups profile email',
  ],
  [
    'to ask for consent',
    { metadata: STRICT, authorize: (given) => 'prompt' in given && refuse('consent_required') },
    { flow: 'browser' },
    2,
    `authorization_code: ${ALL}`,
  ],
  ['a secret in the body', { secret: { value: 'secret', method: 'basic' } }, {}, 1, `device_code: ${ALL}`],
  [
    'a slash after the port',
    { redirectUri: /\d$/ },
    { flow: 'browser', redirectUrl: 'http://localhost' },
    1,
    `authorization_code: ${ALL}`,
  ],
  [
    'the lack of that slash',
    { redirectUri: /\/$/ },
    { flow: 'browser', redirectUrl: 'http://localhost' },
    1,
    `authorization_code: ${ALL}`,
  ],
  [
    'the standard names of the device flow',
    { ...PROFILES.Google, device: undefined },
    {},
    1,
    'device_code: openid profile email',
  ],
])('a provider refuses %s', async (_, profile, flags, prompts, issued) => {
  const { provider, run } = await setUp(profile, flags);
  await run();
  expect([provider.visits.length, provider.issued]).toEqual([prompts, [issued]]);
});

test.each([
  refuse('invalid_grant'),
  PROFILES.Dex.refreshError,
  { status: 400, body: { errorCode: 'expired' } },
  { status: 200, body: '<html>' },
])('a refresh that gets %j leads to a new sign-in', async (refreshError) => {
  const { provider, run } = await setUp({ refreshError });
  await run('revoked');
  expect(provider.issued).toEqual([`authorization_code: ${ALL}`]);
});

test('a short outage does not cost the refresh token', async () => {
  const { provider, run } = await setUp({});
  const { refreshToken } = await run();
  provider.failures = 1;
  await run(refreshToken);
  expect(provider.issued[1]).toBe(`refresh_token: ${ALL}`);
});

test.each<[Profile, string, number]>([
  [{ authorize: () => refuse('access_denied') }, 'failed: access_denied', 1],
  [{ authorize: () => refuse('invalid_scope') }, 'failed: invalid_scope', 1],
  [{ exchange: () => refuse('invalid_scope') }, 'failed: invalid_scope', 5],
])('the attempts end (%#), and each has PKCE', async (profile, message, prompts) => {
  const { provider, run } = await setUp(profile);
  await expect(run()).rejects.toThrow(message);
  expect(provider.visits.map(({ searchParams }) => searchParams.get('code_challenge_method'))).toEqual(
    Array(prompts).fill('S256'),
  );
});

test("after a dead end on the provider's page, later runs leave out what led there", async () => {
  const { provider, run } = await setUp({ metadata: STRICT, authorize: PROFILES['Entra ID'].authorize });
  await expect(run()).rejects.toThrow('not completed');
  await run();
  await run();
  expect(provider.visits.map(({ searchParams }) => searchParams.get('prompt'))).toEqual(['consent', null, null]);
});

test('after two device codes that led nowhere, the next run offers a link', async () => {
  const { provider, run } = await setUp({ devicePage: 'Unregistered redirect_uri' }, {});
  for (let i = 0; i < 2; i++) await expect(run()).rejects.toThrow('not completed');
  await run();
  expect(provider.issued).toEqual([`authorization_code: ${ALL}`]);
});

test('a provider that withholds the refresh token is asked for consent from then on', async () => {
  const { run } = await setUp({ givesRefreshToken: ({ prompt }) => prompt === 'consent' });
  expect([await run(), await run(), await run()].map(({ refreshToken }) => refreshToken !== undefined)).toEqual([
    false,
    true,
    true,
  ]);
});

test('a taken port leads to a device code', async () => {
  const other = createServer();
  onTestFinished(() => void other.close());
  const { provider, run } = await setUp({}, { redirectUrl: `http://localhost:${await listen(other)}` });
  setEnv({ DISPLAY: ':0' });
  await run();
  expect(provider.issued).toEqual([`device_code: ${ALL}`]);
});

test('signing out removes the tokens and keeps the hints', async () => {
  const { cache, run } = await setUp({});
  cache.write('key', await run());
  removeAllTokens();
  expect([cache.read('key'), cache.readHints()]).toEqual([undefined, { needsConsent: false }]);
});

test("a job's token is asked for again after a server error, but not after a refusal", async () => {
  const statuses = [503, 500, 200, 403, 200];
  const server = createServer((_, response) => response.writeHead(statuses.shift()!).end('{"value":"token"}'));
  onTestFinished(() => void server.close());
  setEnv({
    ACTIONS_ID_TOKEN_REQUEST_URL: `http://127.0.0.1:${await listen(server)}`,
    ACTIONS_ID_TOKEN_REQUEST_TOKEN: 'job',
  });
  expect(await jobToken('gunwale')).toBe('token');
  await expect(jobToken('gunwale')).rejects.toThrow('status 403');
});
