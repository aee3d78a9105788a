import 'reflect-metadata';
import { X509Certificate } from 'node:crypto';
import { existsSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { ExtendedKeyUsage, ExtendedKeyUsageExtension } from '@peculiar/x509';
import { expect, onTestFinished, test, vi } from 'vitest';
import { DAY_MS, type KeyPair, makeServiceAccountKey } from '../../../../src/apiserver/tenants/pki.ts';
import { startCluster } from '../../../../src/local/cluster.ts';
import { parseOptions, UsageError } from '../../../../src/local/options.ts';
import { clusterKeys } from '../../../../src/local/pki/certificates.ts';
import { isIssuedBy } from '../../../../src/local/pki/x509.ts';
import { newKey, pemOf } from '../../../support/pki.ts';
import { temporaryFolder } from '../../../support/temporary.ts';
import { contentsOf, issue, putPair } from '../../../support/tls.ts';

const NAMES = ['localhost'];
const rsa = newKey('RSA');
const corp = await issue('CN=corp', { ca: true, key: rsa });
const signingKeys = JSON.stringify([await makeServiceAccountKey('ES256')]);

/** Spares generating an RSA key. */
const newFolder = (): string => temporaryFolder({ 'service-account.json': signingKeys });
const signs = (ca: KeyPair, leaf: KeyPair): boolean =>
  isIssuedBy(new X509Certificate(leaf.cert), new X509Certificate(ca.cert));

test("a user's RSA authority takes over from the generated one", async () => {
  const folder = newFolder();
  await clusterKeys(folder, NAMES);
  const key = pemOf(rsa, 'pkcs1').replaceAll('\n', '\r\n');
  putPair(join(folder, 'ca'), { ...corp, key });
  const keys = await clusterKeys(folder, NAMES);
  expect([keys.server, keys.admin].map((leaf) => signs(corp, leaf))).toEqual([true, true]);
  expect(contentsOf(folder)).toMatchObject({ 'ca.crt': corp.cert, 'ca.key': key });
  expect((await clusterKeys(folder, [...NAMES, 'other'])).server.cert).not.toBe(keys.server.cert);
});

test('the root above an intermediate does not authenticate clients', async () => {
  const folder = newFolder();
  const team = await issue('CN=team', { ca: true, by: corp });
  putPair(join(folder, 'ca'), { ...team, cert: team.cert + corp.cert });
  expect(await clusterKeys(folder, NAMES)).toMatchObject({ ca: { cert: team.cert }, caIssuers: corp.cert });
});

test.each<[string, (ca: KeyPair) => Promise<KeyPair>]>([
  ['of another CA', () => issue('CN=own', { by: corp })],
  ["of the cluster's CA, without the names", (by) => issue('CN=kube-apiserver', { by })],
  ['expired', () => issue('CN=own', { days: [-9, -1] })],
  [
    "kubeadm's",
    () => issue('CN=kube-apiserver', { by: corp, days: [-1 / 288, 365], serialNumber: '7123456789abcdef' }),
  ],
])('a server pair that is %s is kept', async (_, make) => {
  const folder = newFolder();
  const own = await make((await clusterKeys(folder, NAMES)).ca);
  putPair(join(folder, 'server'), own);
  const before = contentsOf(folder);
  expect((await clusterKeys(folder, NAMES)).server.cert).toBe(own.cert);
  expect(contentsOf(folder)).toEqual(before);
});

test("generated certificates are renewed near their end, and a user's draws a warning", async () => {
  const folder = newFolder();
  putPair(join(folder, 'ca'), await issue('CN=corp', { ca: true, days: [-1, 360] }));
  const before = await clusterKeys(folder, NAMES);
  const warn = vi.spyOn(console, 'warn').mockImplementation(() => {});
  vi.setSystemTime(Date.now() + 340 * DAY_MS);
  onTestFinished(() => void vi.useRealTimers().restoreAllMocks());
  const after = await clusterKeys(folder, NAMES);
  const pairs = ['ca', 'frontProxyCA', 'server', 'admin', 'frontProxy'] as const;
  expect(pairs.filter((name) => after[name].cert !== before[name].cert)).toEqual(['server', 'admin', 'frontProxy']);
  expect(warn.mock.calls).toEqual([[expect.stringContaining('ca.crt, it expires on')]]);
});

const serverOnly = { extensions: [new ExtendedKeyUsageExtension([ExtendedKeyUsage.serverAuth])] };

test.each<[string, Partial<KeyPair>, string]>([
  ['ca', { cert: corp.cert }, 'ca.crt is half a pair'],
  ['server', { key: corp.key }, 'server.key is half a pair'],
  ['ca', await issue('CN=leaf'), 'ca.crt is not a CA'],
  ['ca', await issue('CN=web', { ca: true, ...serverOnly }), 'ca.crt has an extended key usage without clientAuth'],
  ['ca', await issue('CN=old', { ca: true, days: [-9, -1] }), 'ca.crt expired on'],
  ['front-proxy-ca', await issue('CN=new', { ca: true, days: [1, 9] }), 'front-proxy-ca.crt is not valid before'],
  ['ca', { ...corp, key: pemOf(newKey('P-256')) }, 'ca.key does not match'],
  ['ca', { ...corp, cert: corp.cert.replace(/\n.{64}/, '') }, 'ca.crt holds a damaged certificate'],
  ['server', { ...corp, key: '' }, 'server.key holds no PEM private key'],
  ['admin', await issue('CN=me', { by: corp }), 'admin.crt is not signed by'],
])('an unusable %s is named, and nothing is written (%#)', async (name, pair, message) => {
  const folder = newFolder();
  putPair(join(folder, name), pair);
  const before = contentsOf(folder);
  const keys = clusterKeys(folder, NAMES);
  await expect(keys).rejects.toThrow(UsageError);
  await expect(keys).rejects.toThrow(message);
  expect(contentsOf(folder)).toEqual(before);
});

test('a dangling link is not replaced', async () => {
  const folder = newFolder();
  symlinkSync('unmounted', join(folder, 'server.crt'));
  await expect(clusterKeys(folder, NAMES)).rejects.toThrow('server.crt cannot be read');
});

test.each(['{"secret', '[]', corp.key, '[{"kid":"a","privateJwk":{"kty":"RSA","d":"secret"}}]'])(
  'a wrong list of signing keys is named without its content (%#)',
  async (text) => {
    const folder = temporaryFolder({ 'service-account.json': text });
    const { message } = await clusterKeys(folder, NAMES).catch((error) => error);
    expect(message).toMatch(/service-account.json is wrong: (it must be a JSON list|entry 1 is not a private)/);
    expect(message).not.toMatch(/secret|BEGIN/);
    expect(contentsOf(folder)).toEqual({ 'service-account.json': text });
  },
);

test.each([
  ['--tls-cert-file=DIR/a.crt', 'must be given together'],
  ['--tls-cert-file=DIR/a.crt --tls-private-key-file=DIR/none', 'none cannot be read'],
  ['--tls-sni-cert-key=DIR/a.crt,DIR/b.key', 'b.key does not match'],
  ['--cert-dir=DIR', 'apiserver.key is half a pair'],
  ['--client-ca-file=DIR/damaged', 'damaged holds a damaged certificate'],
  ['--root-ca-file=DIR/b.key', 'b.key holds no PEM certificate'],
  ['--token-auth-file=DIR/none', 'none cannot be read'],
  ['--tls-cipher-suites=TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384', 'HTTP/2-required'],
  ['--kubernetes-service-node-port=443', "doesn't contain 443"],
  ['--bind-address=192.0.2.1', 'not an address of this machine'],
])('%s fails before the data folder is created', async (line, message) => {
  const damaged = corp.cert.replace(/\n.{64}/, '');
  const folder = temporaryFolder({ 'a.crt': corp.cert, 'b.key': pemOf(newKey('P-256')), 'apiserver.key': '', damaged });
  const options = parseOptions(`--port=0 --data=DIR/data ${line}`.replaceAll('DIR', folder).split(' '));
  await expect(startCluster(options, () => {})).rejects.toThrow(message);
  expect(existsSync(options.data)).toBe(false);
});
