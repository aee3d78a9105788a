/** Gives each kubeconfig to kubectl and to the commands' reader, and compares the requests that a server gets. */

import { createServer } from 'node:https';
import { delimiter, join } from 'node:path';
import type { TLSSocket } from 'node:tls';
import { UnsecuredJWT } from 'jose';
import { afterAll, expect, test } from 'vitest';
import { Client } from '../../../src/cli/shared/client.ts';
import { readKubeconfig } from '../../../src/cli/shared/kubeconfig.ts';
import { authority } from '../../support/authority.ts';
import { temporaryFolder } from '../../support/temporary.ts';
import { launch, listen } from './run.ts';

const ca = await authority('mock');
const client = await ca.issue(['ann']);
let seen: object | undefined;
const server = createServer(
  { ...(await ca.issue(['127.0.0.1', 'api.test'])), requestCert: true, rejectUnauthorized: false },
  ({ url, headers, socket }, response) => {
    const { servername } = socket as TLSSocket;
    const certificate = (socket as TLSSocket).getPeerX509Certificate()?.subject;
    seen = {
      path: url!.replace('?timeout=32s', ''),
      authorization: headers.authorization,
      as: headers['impersonate-user'],
      certificate,
      servername,
    };
    response.setHeader('content-type', 'application/json').end('{"gitVersion":"v1.36.0"}');
  },
);
const SERVER = `https://127.0.0.1:${await listen(server)}`;
afterAll(() => server.close().closeAllConnections());

const TRUST = `certificate-authority-data: ${btoa(ca.certificate)}`;
const cluster = (fields = TRUST, url = SERVER): string =>
  `clusters:\n- {name: a, cluster: {server: "${url}", ${fields}}}\n`;
const user = (fields: string): string => `users:\n- {name: a, user: {${fields}}}\n`;
const CONTEXTS = 'contexts:\n- {name: a, context: {cluster: a, user: a}}\n';
const CONTEXT = `current-context: a\n${CONTEXTS}`;
const withUser = (fields: string): string => CONTEXT + cluster() + user(fields);
const withCluster = (fields?: string, url?: string): string => CONTEXT + user('token: t') + cluster(fields, url);
const PLAIN = withUser('token: t');

const BETA = 'client.authentication.k8s.io/v1beta1';
const credential = JSON.stringify({ apiVersion: BETA, kind: 'ExecCredential', status: { token: 'plugin' } });
const exec = (fields = ''): string =>
  `exec: {apiVersion: ${BETA}, command: echo, args: ['${credential}', null], ${fields}}`;
const idToken = new UnsecuredJWT().setExpirationTime('1h').encode();

/** File N is in the folder N, and null is a missing file. */
type Case = [name: string, ...files: (string | null)[]];

const SAME: Case[] = [
  ['a token', PLAIN],
  ['CRLF and a byte order mark', `\ufeff${PLAIN.replaceAll('\n', '\r\n')}`],
  ['a repeated key', withUser('token: first, token: last')],
  ['a repeated section', PLAIN + user('token: last')],
  ['a second document', `---\n${PLAIN}---\n${user('token: second')}`],
  ['unknown and misspelled fields', `${withUser('token: t, Token: other, colour: 1')}other: [1]`],
  ['anchors and merges', `base: &base {token: merged}\n${withUser('<<: *base')}`],
  ['a YAML 1.1 boolean', withCluster('insecure-skip-tls-verify: yes')],
  ['a quoted value that continues without indentation', withUser('token: "a\\\nb"')],
  [
    'unused clusters',
    `${withCluster()}- {name: b, cluster: {server: ""}}\n- {name: c, cluster: {server: "127.0.0.1:6443", certificate-authority: gone, proxy-url: ftp}}`,
  ],
  ['unused users', `${PLAIN}- {name: b, user: {exec: {}, tokenFile: gone, as-uid: "1"}}\n- {name: c, user: null}`],
  [
    'an unused context without a cluster',
    `${cluster()}${user('token: t')}${CONTEXT}- {name: b, context: {cluster: gone}}`,
  ],
  ['an empty entry', `${PLAIN}-\n`],
  ['entries without names', (cluster() + user('token: t')).replaceAll('name: a, ', '')],
  ['a path with a slash', withCluster(TRUST, `${SERVER}/k8s/clusters/c-1/`)],
  ['a query and a fragment', withCluster(TRUST, `${SERVER}/prefix?a=b#c`)],
  ['a scheme in capitals', withCluster(TRUST, SERVER.toUpperCase())],
  ['a server name', withCluster(`${TRUST}, tls-server-name: api.test`)],
  ['extensions and an empty proxy', withCluster(`${TRUST}, proxy-url: "", extensions: [{extension: {a: 1}}]`)],
  ['a token and a token file', withUser('token: t, tokenFile: token')],
  ['a token and a missing token file', withUser('token: t, tokenFile: gone')],
  ['a token and an empty token file', withUser('token: t, tokenFile: empty')],
  ['a password', withUser('username: ann, password: "a:b"')],
  ['a certificate and a token', withUser('client-certificate: cert, client-key: key, token: t')],
  ['a missing key without a certificate', withUser('client-key: gone, token: t')],
  ['impersonation', withUser('token: t, as: bob')],
  ['a plugin with empty fields', withUser(exec('env: [{name: A}], interactiveMode: ""'))],
  ['a plugin and a token', withUser(`${exec()}, token: t`)],
  ['a plugin and a certificate', withUser(`${exec()}, client-certificate: cert, client-key: key`)],
  [
    'the oidc auth provider',
    withUser(`auth-provider: {name: oidc, config: {idp-issuer-url: "${SERVER}", client-id: a, id-token: ${idToken}}}`),
  ],
  ['a list: each part in a file', CONTEXT, cluster('certificate-authority: ca-1'), user('tokenFile: token')],
  ['a list: missing and empty files', null, '', '# comment', PLAIN],
  ['a list: the first entry wins whole', user('token: first'), withUser('token: second, as: bob')],
  ['a list: the first current context wins', 'current-context: ""', PLAIN, 'current-context: gone'],
];

const REFUSED: Case[] = [
  ['an unknown context', `${PLAIN}current-context: gone`],
  ['a repeated name', `${PLAIN}- {name: a, user: {}}`],
  ['a number as the token', withUser('token: 1')],
  ['a missing CA file', withCluster('certificate-authority: gone')],
  ['no CA', withCluster('')],
  ['a missing token file', withUser('tokenFile: gone')],
  ['groups without a user to impersonate', withUser('token: t, as-groups: [a]')],
  ['a removed auth provider', withUser('auth-provider: {name: gcp}')],
  ['a list with a broken file', PLAIN, 'users: ['],
];

/** Releases have accepted these. */
const ONLY_OURS: Case[] = [
  ['a name that YAML 1.1 reads as a boolean', `${PLAIN}- {name: no}`],
  ['a CA as data and as a file', withCluster(`${TRUST}, certificate-authority: ca-0`)],
  ['a CA that is not checked', withCluster(`${TRUST}, insecure-skip-tls-verify: true`)],
  ['a token and a password', withUser('token: t, username: ann')],
];

async function requests(files: (string | null)[]): Promise<{ kubectl: unknown; ours: unknown }> {
  const entries = files.flatMap((config, i) => {
    const own = { ...client, config, token: `file-${i}\n`, empty: '', [`ca-${i}`]: ca.certificate };
    return config === null ? [] : Object.entries(own).map(([name, text]) => [`${i}/${name}`, text]);
  });
  const folder = temporaryFolder(Object.fromEntries(entries));
  const KUBECONFIG = files.map((_, i) => join(folder, `${i}/config`)).join(delimiter);
  const { code, stderr } = await launch([process.env.KUBECTL!, 'version'], folder, { KUBECONFIG }).ended;
  const kubectl = code === 0 ? seen : stderr;
  const ours = await Promise.try(() => new Client(readKubeconfig(KUBECONFIG)).text('GET', '/version')).then(
    () => seen,
    String,
  );
  return { kubectl, ours };
}

test.each(SAME)('the same request: %s', async (_, ...files) => {
  const { kubectl, ours } = await requests(files);
  expect(kubectl).toHaveProperty('path');
  expect(ours).toEqual(kubectl);
});

test.each(REFUSED)('both refuse: %s', async (_, ...files) => {
  expect(await requests(files)).toEqual({ kubectl: expect.any(String), ours: expect.stringContaining('UsageError') });
});

test.each(ONLY_OURS)('only kubectl refuses: %s', async (_, ...files) => {
  expect(await requests(files)).toMatchObject({ kubectl: expect.any(String), ours: { authorization: 'Bearer t' } });
});
