import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Client } from '../../../src/cli/shared/client.ts';
import { readKubeconfig } from '../../../src/cli/shared/kubeconfig.ts';
import { kubeconfig } from '../../../src/local/kubeconfig/kubeconfig.ts';
import { serve } from '../../e2e/auth/peers.ts';
import { authority } from '../../support/authority.ts';
import { temporaryFolder } from '../../support/temporary.ts';

const apiVersion = 'client.authentication.k8s.io/v1beta1';
const printing = (status: object): string => `echo '${JSON.stringify({ apiVersion, kind: 'ExecCredential', status })}'`;

/** A client whose plugin runs `script`, of a server that echoes the Authorization header. */
async function setUp(script: string, exec: object = {}, user: object = {}) {
  const ca = await authority('server');
  const peer = await serve(ca, ({ url, headers }, response) =>
    response.writeHead(url === '/reject' ? 401 : 200).end(headers.authorization),
  );
  onTestFinished(peer.close);
  const folder = temporaryFolder({ runs: '' });
  writeFileSync(join(folder, 'plugin'), `#!/bin/sh\necho "$KUBERNETES_EXEC_INFO" >>"$RUNS"\n${script}\n`, {
    mode: 0o755,
  });
  const env = [{ name: 'RUNS', value: join(folder, 'runs') }];
  const credential = { exec: { apiVersion, command: './plugin', env, ...exec }, ...user };
  writeFileSync(join(folder, 'config'), kubeconfig(peer.url, ca.certificate, credential));
  const runs = () => readFileSync(join(folder, 'runs'), 'utf8').split('\n').slice(0, -1);
  return { client: new Client(readKubeconfig(join(folder, 'config'))), runs };
}

test('the plugin runs once, and again after a 401', async () => {
  const { client, runs } = await setUp(printing({ token: 'one' }), { provideClusterInfo: true });
  expect(await Promise.all([client.text('GET', '/'), client.text('GET', '/')])).toEqual(['Bearer one', 'Bearer one']);
  expect(runs().map((line) => JSON.parse(line))).toMatchObject([
    { apiVersion, spec: { interactive: false, cluster: { server: client.target.server } } },
  ]);
  await expect(client.text('GET', '/reject')).rejects.toThrow('401');
  await client.text('GET', '/');
  expect(runs()).toHaveLength(2);
  expect(await client.withCredentials({}).text('GET', '/')).toBe('');
});

test('expired credentials are replaced', async () => {
  const { client, runs } = await setUp(printing({ token: 'old', expirationTimestamp: '2020-01-01T00:00:00Z' }));
  await client.text('GET', '/');
  await client.text('GET', '/');
  expect(runs()).toHaveLength(2);
});

test('a token in the kubeconfig wins', async () => {
  const { client, runs } = await setUp('exit 1', {}, { token: 'static' });
  expect([await client.text('GET', '/'), runs()]).toEqual(['Bearer static', []]);
});

test.each([
  ['exit 3', {}, 'failed with exit code 3'],
  ['', { command: 'no-such-plugin', installHint: 'Install it.' }, 'no-such-plugin was not found.\nInstall it.'],
  ['', { interactiveMode: 'Always' }, 'needs a terminal'],
  ['exec yes 2>/dev/null', {}, 'printed more than 1 MiB'],
  ['echo secret-token', {}, 'not JSON'],
  [`echo '"secret-token"'`, {}, 'printed no valid ExecCredential'],
  [printing({}), {}, 'neither a token nor a certificate'],
  [printing({ token: 'secret-tökén' }), {}, 'status.token: must be one line'],
])('%s %j is reported without its output', async (script, exec, reason) => {
  const { client } = await setUp(script, exec);
  const { message } = await client.text('GET', '/').then(
    () => new Error('no error'),
    (error: Error) => error,
  );
  expect(message).toContain(reason);
  expect(message).not.toContain('secret-t');
});
