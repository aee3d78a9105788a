/** Client certificates that kube-apiserver rejects. Each differs in one respect from one that it accepts. */
import { expect, test } from 'vitest';
import { authenticate } from '../../../../src/apiserver/authn/index.ts';
import { authenticationData } from '../../../../src/apiserver/bootstrap/objects.ts';
import { type Config, parseConfig } from '../../../../src/apiserver/config/index.ts';
import { cfBlob, passedHead } from '../../../../src/local/tls-proxy/request-head.ts';
import type { UserInfo } from '../../../../src/machinery/api/identity.ts';
import { pem } from '../../../conformance/x509.mjs';
import {
  CN,
  certificateOf,
  der,
  ed25519,
  hex,
  IS_CA,
  KEYS,
  O,
  type Party,
  rdn,
  UID,
} from '../../../upstream/certificates/encode.ts';
import { CERTIFICATE_FIELDS, POLICIES } from '../../../upstream/certificates/oddities.ts';
import { makeDeps } from './support.ts';

const ROOT: Party = { rdns: [rdn(CN, 'root')], extensions: [IS_CA], key: ed25519(1) };
const ANN: Party = { rdns: [rdn(CN, 'ann')], extensions: [], key: ed25519(2) };
const UNAUTHORIZED = { status: { code: 401 } };

const selfSigned = (root: Party): string => pem('CERTIFICATE', certificateOf(root, root));
const configOf = (settings: object): Config =>
  parseConfig(JSON.stringify({ tenant: { uid: 'certificates', name: 'default', replicas: [1] }, ...settings }));

async function identify(chain: Buffer[], settings: object, headers?: [string, string][]): Promise<UserInfo> {
  const request = Object.assign(new Request('https://server', { headers }), { cf: JSON.parse(cfBlob(chain)) });
  return (await authenticate(request, makeDeps(configOf(settings)))).user;
}

const userOf = (leaf: Partial<Party>, root = ROOT): Promise<UserInfo> =>
  identify([certificateOf({ ...ANN, ...leaf }, root)], { clientCA: selfSigned(root) });

const withUids = (...uids: string[]): Partial<Party> => ({ rdns: [...ANN.rdns, ...uids.map((uid) => rdn(UID, uid))] });

test("a certificate's UID becomes the user's", async () => {
  expect(await userOf(withUids('7'))).toMatchObject({ name: 'ann', uid: '7' });
});

test.each<[string, Partial<Party>]>([
  ['an empty UID', withUids('')],
  ['a repeated UID', withUids('7', '8')],
  ['invalid UTF-8 in a name', { rdns: [...ANN.rdns, rdn(O, der(12, hex('ff')))] }],
  ['a name that is no string', { rdns: [...ANN.rdns, rdn(CN, der(4, 'bob'))] }],
  ['two signature algorithms', { edit: CERTIFICATE_FIELDS['another inner algorithm']! }],
  ['a key on secp256k1', { key: KEYS.secp256k1! }],
])('a certificate with %s gets 401', async (_, leaf) => {
  await expect(userOf(leaf)).rejects.toMatchObject(UNAUTHORIZED);
});

test.each([
  ['SHA-1', 'RSA with SHA-1', 'RSA'],
  ['MD5', 'RSA with MD5', 'RSA'],
  ['an RSA key of 768 bits', 'RSA-768', 'RSA-1024'],
])('a certificate that is signed with %s gets 401', async (_, weak, strong) => {
  expect((await userOf({}, { ...ROOT, key: KEYS[strong]! })).name).toBe('ann');
  await expect(userOf({}, { ...ROOT, key: KEYS[weak]! })).rejects.toMatchObject(UNAUTHORIZED);
});

test('a certificate needs the policy that its CA requires', async () => {
  const ca: Party = { rdns: [rdn(CN, 'ca')], extensions: [IS_CA, ...POLICIES['policy A required']!], key: ed25519(3) };
  const withPolicy = (name: string): Promise<UserInfo> => {
    const chain = [certificateOf({ ...ANN, extensions: POLICIES[name]! }, ca), certificateOf(ca, ROOT)];
    return identify(chain, { clientCA: selfSigned(ROOT) });
  };
  expect((await withPolicy('policy A')).name).toBe('ann');
  await expect(withPolicy('policy B')).rejects.toMatchObject(UNAUTHORIZED);
});

test("the local TLS proxy keeps a comma within one value of a front proxy's own group header", async () => {
  const fields = [
    { name: 'x-user', value: 'bob' },
    { name: 'x-team', value: 'a, system:masters' },
    { name: 'x-team', value: 'b' },
  ];
  const passed = passedHead({ method: 'GET', path: '/', host: 'server', fields }, []).fields;
  const requestHeader = { clientCA: selfSigned(ROOT), usernameHeaders: ['X-User'], groupHeaders: ['X-Team'] };
  const headers = passed.map(({ name, value }): [string, string] => [name, value]);
  const { groups } = await identify([certificateOf(ANN, ROOT)], { authentication: { requestHeader } }, headers);
  expect(groups).toEqual(['a, system:masters', 'b', 'system:authenticated']);
});

test('aggregated servers are told to trust a front proxy only if there is one', () => {
  const [clientCA, frontProxyCA] = [selfSigned(ROOT), selfSigned(ANN)];
  expect(authenticationData({ config: configOf({ clientCA }) })).toEqual({ 'client-ca-file': clientCA });
  expect(authenticationData({ config: configOf({ clientCA, frontProxyCA }) })).toMatchObject({
    'requestheader-client-ca-file': frontProxyCA,
  });
});
