import { createServer, type Server } from 'node:http';
import { text } from 'node:stream/consumers';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { type Account, LookupError, openAccount } from '../../../src/cli/shared/cloudflare-api.ts';
import type { WranglerConfig } from '../../../src/local/wrangler.ts';
import { listen } from '../../e2e/cli/run.ts';

afterEach(() => void vi.unstubAllEnvs());

/** An API that accepts the token `new` and echoes the request, and an account that was opened with `old`. */
async function open(): Promise<{ server: Server; account: Account }> {
  const server = createServer(async (request, response) => {
    const { method, url, headers } = request;
    const success = headers.authorization === 'Bearer new';
    const result = { method, url, type: headers['content-type'], body: await text(request) };
    const errors = success ? [] : [{ code: 10_000, message: 'Authentication error' }];
    response.writeHead(success ? 200 : 401).end(JSON.stringify({ success, errors, result }));
  });
  onTestFinished(() => void server.close());
  vi.stubEnv('CLOUDFLARE_API_BASE_URL', `http://127.0.0.1:${await listen(server)}`);
  vi.stubEnv('CLOUDFLARE_API_TOKEN', 'old');
  for (const name of ['CLOUDFLARE_API_KEY', 'CF_API_KEY']) vi.stubEnv(name, '');
  return { server, account: await openAccount({ account_id: 'a' } as WranglerConfig) };
}

test('a denied request is repeated only if the login has been renewed', async () => {
  const { account } = await open();
  await expect(account.change('DELETE', 'b')).rejects.toMatchObject({ code: 10_000, status: 401 });
  vi.stubEnv('CLOUDFLARE_API_TOKEN', 'new');
  expect(await account.change('PATCH', 'b', { c: 1 })).toEqual({
    method: 'PATCH',
    url: '/accounts/a/b',
    type: 'application/json',
    body: '{"c":1}',
  });
  expect(await account.change('DELETE', 'b')).toEqual({ method: 'DELETE', url: '/accounts/a/b', body: '' });
});

test('a request without a response names the address, and has no status', async () => {
  const { server, account } = await open();
  server.on('connection', (socket) => socket.destroy());
  const error = await account.change('DELETE', 'b').catch((thrown: unknown) => thrown);
  expect(error).toBeInstanceOf(LookupError);
  expect(error).toMatchObject({ status: undefined, message: expect.stringMatching(/127.* cannot be reached: /) });
});
