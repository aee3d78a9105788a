import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { type KeyPair, makeServiceAccountKey } from '../../../../src/apiserver/tenants/pki.ts';
import { tenantSettingsError } from '../../../../src/apiserver/tenants/settings.ts';
import { openFront } from '../../../../src/local/cluster.ts';
import { storedFlags } from '../../../../src/local/flags/commands.ts';
import { noticesOf } from '../../../../src/local/flags/parse.ts';
import { parseOptions } from '../../../../src/local/options.ts';
import { serverTls } from '../../../../src/local/pki/host-certificates.ts';
import { LOOPBACK_NAME } from '../../../../src/local/pki/serving-certificates.ts';
import { settingsOf } from '../../../../src/local/settings.ts';
import { checkInputs, prepareKeys, readSetup, type Setup } from '../../../../src/local/setup.ts';
import { newKey } from '../../../support/pki.ts';
import { temporaryFolder } from '../../../support/temporary.ts';
import { handshake, issue, putPair } from '../../../support/tls.ts';

const corp = await issue('CN=corp', { ca: true });
const team = await issue('CN=team', { ca: true, by: corp });
const signingKeys = JSON.stringify([await makeServiceAccountKey('ES256')]);
const OWN = '--tls-cert-file=DIR/own.crt --tls-private-key-file=DIR/own.key';

beforeEach(() => void vi.spyOn(console, 'warn').mockImplementation(() => {}));
afterEach(() => void vi.restoreAllMocks());

/** Only the TLS proxy, with no Worker behind it. */
async function serve(
  line: string,
  pairs: Record<string, Partial<KeyPair>> = {},
): Promise<Setup & { port: number; folder: string; ca: string }> {
  const folder = temporaryFolder({ 'pki/service-account.json': signingKeys });
  for (const [name, pair] of Object.entries(pairs)) putPair(join(folder, name), pair);
  const options = parseOptions(`--port=0 --data=DIR ${line}`.replaceAll('DIR', folder).split(' '));
  const settings = checkInputs(options);
  const keys = await prepareKeys(options, ['10.0.0.1']);
  const setup = readSetup(options, settings, keys);
  const tls = serverTls(keys.ca, () => setup.certificates);
  const front = await openFront(options, { tls, upstream: { path: join(folder, 'none') }, cfBlobHeader: 'cf' });
  onTestFinished(front.close);
  return { ...setup, port: front.port, folder, ca: keys.ca.cert };
}

test('--tls-san adds names and addresses to the generated certificate', async () => {
  const { port, ca, certificates, trust } = await serve('--tls-san=API.example,*.lb.example --tls-san=2001:DB8:0::1');
  for (const servername of ['api.example', 'a.lb.example', 'team.localhost'])
    expect(await handshake(port, { ca, servername })).toMatchObject({ authorized: true });
  expect(await handshake(port, { ca, servername: 'other.example' })).toMatchObject({ authorized: false });
  expect(certificates.default.chain[0]!.checkIP('2001:db8::1')).toBeDefined();
  expect(trust).toEqual({ authority: ca, serverName: undefined });
});

test("applications get a wildcard of the cluster's CA, also beside a user's certificate", async () => {
  const own = await issue('CN=own', { by: corp, names: ['127.0.0.1'] });
  for (const { port, ca } of [await serve('--tls-san=api.example'), await serve(OWN, { own })])
    expect(await handshake(port, { ca, servername: 'app.ingress.localhost' })).toMatchObject({ authorized: true });
});

test.each([
  ['with its CA', ['127.0.0.1'], corp.cert, '', undefined],
  ['with --root-ca-file', ['127.0.0.1'], '', '--root-ca-file=DIR/corp.crt', undefined],
  ['without its CA', ['127.0.0.1'], '', '', LOOPBACK_NAME],
  ['for another name', ['api.example'], corp.cert, '', LOOPBACK_NAME],
])('a certificate %s is served, and clients can verify the server', async (_, names, chain, flag, serverName) => {
  const own = await issue('CN=own', { by: corp, names });
  const { port, trust, fields } = await serve(`${OWN} ${flag}`, { corp, own: { ...own, cert: own.cert + chain } });
  expect(trust.serverName).toBe(serverName);
  const asKubeconfig = { ca: trust.authority, ...(serverName && { servername: serverName }) };
  expect(await handshake(port, asKubeconfig)).toMatchObject({ authorized: true });
  const asPod = { ca: String(fields.serverCA), allowPartialTrustChain: true, checkServerIdentity: () => undefined };
  expect(await handshake(port, asPod)).toMatchObject({ name: 'own', authorized: true });
  expect(fields.clientCA).not.toContain(corp.cert);
});

test('--root-ca-file is published as it is, also by a tenant', async () => {
  const { fields, folder } = await serve('--root-ca-file=DIR/corp.crt', { corp: { cert: corp.cert + corp.key } });
  expect(fields.serverCA).toBe(corp.cert);
  expect(console.warn).toHaveBeenCalledExactlyOnceWith(expect.stringContaining('pods cannot verify it'));
  const settings = settingsOf(storedFlags(parseOptions([`--root-ca-file=${folder}/corp.crt`])));
  expect([settings, tenantSettingsError(settings)]).toEqual([{ serverCA: corp.cert }, undefined]);
});

test('a key in a client CA file stays out of the settings', async () => {
  const { settings } = await serve('--client-ca-file=DIR/corp.crt', { corp: { cert: corp.key + corp.cert } });
  expect(settings.clientCA).toBe(corp.cert);
});

test('under an intermediate CA, the root verifies the server', async () => {
  const { port } = await serve('', { 'pki/ca': team });
  for (const servername of ['', 'a.localhost'])
    expect(await handshake(port, { ca: corp.cert, servername })).toMatchObject({ authorized: true });
});

test('SNI certificates are chosen as by kube-apiserver', async () => {
  const pairs = {
    first: await issue('CN=first', { names: ['a.example', 'b.example', '*.example', '127.0.0.1'], key: newKey('RSA') }),
    second: await issue('CN=second', { names: ['a.example', 'c.example'] }),
    third: await issue('CN=third', { names: ['d.example'] }),
  };
  const flag = (name: string, names = ''): string => `--tls-sni-cert-key=DIR/${name}.crt,DIR/${name}.key${names}`;
  const { port } = await serve(`${flag('first')} ${flag('second')} ${flag('third', ':b.example')}`, pairs);
  const expected = {
    'A.example': 'first',
    'b.example': 'third',
    'c.example': 'second',
    'd.example': 'first',
    second: 'second',
    'x.y.example': 'kube-apiserver',
    '': 'kube-apiserver',
  };
  for (const [servername, name] of Object.entries(expected))
    expect(await handshake(port, { servername }), servername).toMatchObject({ name });
  const byAddress = await serve(flag('third', ':127.0.0.1'), pairs);
  expect(await handshake(byAddress.port)).toMatchObject({ name: 'third' });
  expect(await handshake(byAddress.port, { servername: 'localhost' })).toMatchObject({ name: 'kube-apiserver' });
  expect(byAddress.trust.serverName).toBe(LOOPBACK_NAME);
});

test('--cert-dir serves the pair in it, or gets one that serves as a CA file', async () => {
  const given = await serve('--cert-dir=DIR/certs', { 'certs/apiserver': await issue('CN=own') });
  expect(await handshake(given.port)).toMatchObject({ name: 'own' });
  const { port, folder, certificates } = await serve('--cert-dir=DIR/new/certs');
  const ca = readFileSync(join(folder, 'new/certs/apiserver.crt'));
  expect(await handshake(port, { ca })).toMatchObject({ authorized: true });
  expect(certificates.default.chain[0]!.serialNumber).toBe(new X509Certificate(ca).serialNumber);
});

const TLS12 = { maxVersion: 'TLSv1.2' } as const;
const TLS11 = { minVersion: 'TLSv1', maxVersion: 'TLSv1.1', ciphers: 'DEFAULT:@SECLEVEL=0' } as const;
const GCM = 'TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256';

test.each([
  ['', TLS12, { cipher: GCM }, TLS11],
  ['--tls-min-version=VersionTLS11', TLS11, { version: 'TLSv1.1' }, { ...TLS11, maxVersion: 'TLSv1' }],
  ['--tls-min-version=VersionTLS13', {}, { version: 'TLSv1.3' }, TLS12],
  [`--tls-cipher-suites=${GCM}`, TLS12, { cipher: GCM }, { ...TLS12, ciphers: 'ECDHE-ECDSA-AES256-GCM-SHA384' }],
  ['--tls-cipher-suites=TLS_AES_256_GCM_SHA384 --disable-http2-serving', {}, { version: 'TLSv1.3' }, TLS12],
  ['--tls-curve-preferences=24,4588', { ecdhCurve: 'P-384' }, { version: 'TLSv1.3' }, { ecdhCurve: 'X25519:P-256' }],
] as const)('"%s" limits the handshake, with and without SNI', async (line, allowed, result, refused) => {
  const { port } = await serve(line);
  for (const servername of ['', 'localhost', 'a.localhost']) {
    expect(await handshake(port, { ...allowed, servername })).toMatchObject(result);
    await expect(handshake(port, { ...refused, servername })).rejects.toThrow('alert');
  }
});

test.each([
  ['', 'h2'],
  ['--disable-http2-serving', 'http/1.1'],
])('"%s" negotiates %s', async (line, protocol) => {
  expect(await handshake((await serve(line)).port, { ALPNProtocols: ['h2', 'http/1.1'] })).toMatchObject({ protocol });
});

test.each([
  ['--tls-min-version=1.2', 'is none of VersionTLS10'],
  ['--tls-cipher-suites=AES128-SHA', "Cipher suite AES128-SHA not supported or doesn't exist"],
  ['--tls-curve-preferences=23,23', 'duplicate curve preference 23'],
  ['--tls-curve-preferences=30', 'curve preference 30 is none of'],
  ['--tls-sni-cert-key=a.crt', 'expected comma separated certificate and key file paths'],
  ['--tls-sni-cert-key=a,b:', 'empty names list is not allowed'],
  ['--tls-san=https://a:1', 'is not a host name or IP address'],
])('%s is refused', (flag, message) => {
  expect(() => parseOptions([flag])).toThrow(message);
});

test('flags that do less than they say are named', () => {
  const line = `--tls-cert-file=a --tls-san=b --cert-dir=c --tls-cipher-suites=TLS_RSA_WITH_RC4_128_SHA`;
  expect(noticesOf(parseOptions(line.split(' ')))).toEqual([
    '--tls-san, --cert-dir: no effect with --tls-cert-file.',
    '--tls-cipher-suites: TLS_RSA_WITH_RC4_128_SHA is never offered.',
  ]);
  expect(() => storedFlags(parseOptions(['--tls-min-version=VersionTLS13']))).toThrow('only to gunwale start');
});
