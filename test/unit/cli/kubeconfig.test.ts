import { createServer } from 'node:https';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { Client } from '../../../src/cli/shared/client.ts';
import { readKubeconfig } from '../../../src/cli/shared/kubeconfig.ts';
import { findCluster, findTarget } from '../../../src/cli/shared/target.ts';
import { connectionOf, credentialsOf } from '../../../src/local/kubeconfig/webhook.ts';
import { listen } from '../../e2e/cli/run.ts';
import { authority } from '../../support/authority.ts';
import { temporaryFolder } from '../../support/temporary.ts';

const textOf = (user: string, cluster = '', server = 'https://k8s.test'): string => `
clusters: [{name: a, cluster: {server: "${server}", ${cluster}}}]
users: [{name: a, user: {${user}}}]
contexts: [{name: a, context: {cluster: a, user: a}}]
current-context: a`;
const fileOf = (...args: Parameters<typeof textOf>): string =>
  join(temporaryFolder({ config: textOf(...args) }), 'config');

test('the client of a kubeconfig sends its impersonation fields', async () => {
  const server = createServer(await (await authority('mock')).issue(['127.0.0.1']), ({ headersDistinct }, response) =>
    response.end(JSON.stringify(headersDistinct), 'latin1'),
  );
  onTestFinished(() => server.close().closeAllConnections());
  const user = 'token: t, as: zoë, as-uid: "7", as-groups: ["a,b", c], as-user-extra: {acme.test/scope: [x, z]}';
  const file = fileOf(user, 'insecure-skip-tls-verify: true', `https://127.0.0.1:${await listen(server)}`);
  expect(await new Client(readKubeconfig(file)).json('GET', '/version')).toMatchObject({
    authorization: ['Bearer t'],
    'impersonate-user': ['zoë'],
    'impersonate-uid': ['7'],
    'impersonate-group': ['a,b', 'c'],
    'impersonate-extra-acme.test%2fscope': ['x', 'z'],
  });
});

test.each([
  'as: ann',
  'as-uid: "7"',
  'as-groups: [a]',
  'as-user-extra: {a: [b]}',
  '<<: {as: ann}',
  'password: no, <<: {as: ann}',
])('management commands and webhooks refuse %s', (field) => {
  const kubeconfig = fileOf(`token: t, ${field}`);
  expect(() => findTarget({ kubeconfig })).toThrow('impersonat');
  for (const read of [connectionOf, credentialsOf])
    expect(() => read('file', kubeconfig)).toThrow(/as[a-z-]*: it is not supported/);
});

test('empty impersonation fields are accepted', () => {
  const kubeconfig = fileOf('token: t, as: "", as-groups: null, as-user-extra: {}');
  expect(findTarget({ kubeconfig }).connection).toEqual(connectionOf('file', kubeconfig));
});

test.each([
  ['token: t}}, {name: a, user: {token: u', 'users: two entries have the same name'],
  ['as: "a\\nb"', 'control characters'],
])('commands refuse the user {%s}', (user, message) => {
  expect(() => readKubeconfig(fileOf(user))).toThrow(message);
});

const readWebhook = (file: string): unknown => connectionOf('file', file);

test.each<[string, string, string, (file: string) => unknown]>([
  ['client-certificate', 'client-certificate-data: YQ==', '', readWebhook],
  ['exec', 'exec: {command: a}', '', readWebhook],
  ['auth-provider', 'auth-provider: {name: oidc}', '', readWebhook],
  ['proxy-url', 'token: t', 'proxy-url: "http://proxy.test"', readWebhook],
  ['username', 'token: t, username: ann', '', readKubeconfig],
  ['certificate-authority', '', 'insecure-skip-tls-verify: true, certificate-authority-data: YQ==', readKubeconfig],
])('an ignored %s gets one warning', (field, user, cluster, read) => {
  const warn = vi.spyOn(console, 'error').mockReturnValue();
  onTestFinished(() => warn.mockRestore());
  read(fileOf(user, cluster));
  expect(warn.mock.calls).toEqual([[expect.stringContaining(`, ${field} is ignored`)]]);
});

test("a user's kubeconfig in a data folder is not exchanged for the administrator's", () => {
  const data = temporaryFolder({
    'run.json': '{"url":"https://k8s.test"}',
    kubeconfig: textOf('token: admin'),
    ann: textOf('token: ann', '', 'https://k8s.test/clusters/system'),
  });
  expect(findCluster({ kubeconfig: join(data, 'ann') }).connection.authorization).toBe('Bearer ann');
});

test("after a local server has stopped, the error names the kubeconfig of the folder's deployment", () => {
  const kubeconfig = textOf('client-certificate-data: YQ==, client-key-data: YQ==');
  expect(() => findTarget({ data: temporaryFolder({ kubeconfig }) })).toThrow('Start or deploy one');
  const data = temporaryFolder({ kubeconfig, 'cloudflare/operator.kubeconfig': textOf('token: t') });
  expect(() => findTarget({ data })).toThrow(`pass --kubeconfig ${join(data, 'cloudflare/operator.kubeconfig')}`);
});
