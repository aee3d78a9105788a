import { delimiter, join, resolve } from 'node:path';
import { expect, test } from 'vitest';
import { findRootKeys } from '../../../src/cli/backup/keys.ts';
import { loadKubeconfig } from '../../../src/cli/shared/kubeconfig.ts';
import { secretOf } from '../../../src/cli/snapshot/source.ts';
import { readEgressKey } from '../../../src/local/commands/egress.ts';
import { readGiven, readSecret, readTokenFile } from '../../../src/local/files/files.ts';
import { fileFolder, temporaryFolder } from '../../support/temporary.ts';

const folder = fileFolder();

test.each([
  ['root key file', (value) => findRootKeys(folder, value)],
  ['egress key file', readEgressKey],
  ['key file', (keyFile) => secretOf({ keyFile })],
  ['token file', (token) => readTokenFile(`${token},ann,1`)],
])('a secret in place of the %s is not printed', (what, read) => {
  for (const value of ['hunter2', 'hunter2/hunter2=', join(folder, 'hunter2')])
    expect(() => read(value)).toThrow(new RegExp(`^(?!.*hunter2)The ${what} cannot be read: no such file`));
});

test('the error names a file of secrets that exists', () => {
  expect(() => readSecret('key file', folder)).toThrow(`The key file ${folder} cannot be read: it is a directory.`);
});

test('a short key in place of its name is not printed', () => {
  const pem = '-----BEGIN PRIVATE KEY-----\nhunter2\n-----END PRIVATE KEY-----';
  // Each is recognized by one sign only.
  for (const key of [btoa(pem), pem.replaceAll('\n', ' '), 'hunter2\nhunter2'])
    expect(() => readGiven('signing key', key)).toThrow(
      /^The signing key must be the name of a file, not its contents\.$/,
    );
});

test("a kubeconfig's text in place of its name is not printed", () => {
  const yaml = 'users:\n- user:\n    token: hunter2\n'.repeat(10);
  const json = '{"users":[{"user":{"token":"hunter2"}}]}';
  // An unquoted variable turns line feeds into spaces. Ruby wraps base64 at 60 characters, openssl at 64, and base64 at 76.
  const wrapped = [60, 64, 76].flatMap((width) =>
    ['$& ', '$&\r '].map((line) => btoa(yaml).replace(new RegExp(`.{${width}}`, 'g'), line)),
  );
  for (const text of [yaml, json, btoa(yaml), yaml.replaceAll('\n', ' '), ...wrapped])
    for (const value of [text, join(folder, text)])
      expect(() => loadKubeconfig(value)).toThrow(/^The kubeconfig must be the name of a file, not its contents\.$/);
});

test.each([49, 64, 90, 100])('wrapped base64 of %i bytes in place of a name is not printed', (bytes) => {
  const value = btoa('x'.repeat(bytes)).replace(/.{64}/g, '$& ');
  expect(() => readGiven('token file', value)).toThrow(/not its contents\.$/);
});

test.each(['AAAAAAAA//AAAAAAAAAA==', 'AAAAAAAAAAA/'])(
  'base64 ending in %s is not printed once it is resolved',
  (last) => {
    expect(() => readGiven('token file', resolve(`${'A'.repeat(64)} ${last}`))).toThrow(/not its contents\.$/);
  },
);

test('the error names a missing file whose long path has a space', () => {
  const path = `/${'clusters/'.repeat(8)}My Cluster/key.pem`;
  expect(() => readGiven('signing key', path)).toThrow(path);
});

test('a list of kubeconfigs is read although a long name in it looks like base64', () => {
  const config = {
    'current-context': 'a',
    contexts: [{ name: 'a', context: { cluster: 'a' } }],
    clusters: [{ name: 'a', cluster: { server: 'https://a.test' } }],
  };
  const file = join(temporaryFolder({ config: JSON.stringify(config) }), 'config');
  const list = ['missing/'.repeat(40), file].join(delimiter);
  expect(loadKubeconfig(list).connection.server).toBe('https://a.test');
});
