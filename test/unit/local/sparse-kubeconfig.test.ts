/** Kubeconfig files that leave out what client-go lets them. */
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { connectionOf, credentialsOf } from '../../../src/local/kubeconfig/webhook.ts';
import { temporaryFolder } from '../../support/temporary.ts';

const fileOf = (text: string): string => join(temporaryFolder({ config: text }), 'config');
const CLUSTER = 'cluster: {server: "https://a.test", insecure-skip-tls-verify: null}';
const CONTEXT = '{name: here, context: {cluster: c, user: u}}';
const config = (users: string, clusters = '', contexts = ''): string =>
  `{clusters: [{name: c, ${CLUSTER}}, ${clusters}], users: [${users}], contexts: [${CONTEXT}, ${contexts}], current-context: here}`;

test.each([
  ['a user without fields', config('{name: u}'), ''],
  ['a user that is null', config('{name: u, user: null}'), ''],
  ['unused entries without fields', config('{name: u, user: {token: t}}, {}', '{name: d}', '{name: d}'), 'Bearer t'],
  ['entries without names, and no context', `{clusters: [{${CLUSTER}}], users: [{user: {token: t}}]}`, 'Bearer t'],
])('a webhook is reached by a file with %s', (_name, text, authorization) => {
  expect(connectionOf('file', fileOf(text))).toMatchObject({
    server: 'https://a.test',
    insecure: false,
    authorization,
  });
});

test('the cluster in use needs a server', () => {
  expect(() => connectionOf('file', fileOf('clusters: [{}]'))).toThrow('clusters.0.cluster.server');
});

test("an admission webhook whose user has no fields does not get the default's credentials", () => {
  const file = fileOf('users: [{name: a.test}, {name: b.test, user: null}, {name: "*", user: {token: t}}]');
  const none = { authorization: '' };
  expect(credentialsOf('file', file)).toEqual({ 'a.test': none, 'b.test': none, '*': { authorization: 'Bearer t' } });
});

test.each(['', 'clusters: null', 'contexts: [{name: a}]'])('the file "%s" has no credentials', (text) => {
  expect(credentialsOf('file', fileOf(text))).toEqual({});
});
