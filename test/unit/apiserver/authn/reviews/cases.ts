/** Odd tokens of every kind, and the OpenID provider and token webhook behind them. Both servers review the same ones. */
import { generateKeyPairSync, type KeyObject, sign } from 'node:crypto';
import type { JsonObject } from '../../../../../src/machinery/api/object.ts';

export const PEER = 'https://127.0.0.1:28443';
const ACCOUNT_ISSUER = 'https://kubernetes.default.svc';
const FUTURE = 32_000_000_000;
const NAMESPACE = '/api/v1/namespaces/kube-system';
const LEGACY = 'kubernetes.io/serviceaccount';

export const keys = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const stranger = generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey;

export const authentication = (certificateAuthority: string): object => ({
  anonymous: { enabled: false },
  jwt: [
    {
      issuer: { url: PEER, audiences: ['cluster'], certificateAuthority },
      claimMappings: { username: { claim: 'sub', prefix: '' }, groups: { claim: 'groups', prefix: '' } },
    },
  ],
});

const encode = (value: object): string => Buffer.from(JSON.stringify(value)).toString('base64url');
const decode = (text: string): JsonObject => JSON.parse(Buffer.from(text, 'base64url').toString());

function signed(claims: object, header: object = {}, key: KeyObject = keys.privateKey): string {
  const input = `${encode({ alg: 'ES256', ...header })}.${encode(claims)}`;
  return `${input}.${sign('sha256', Buffer.from(input), { key, dsaEncoding: 'ieee-p1363' }).toString('base64url')}`;
}

const idToken = (claims: object, header?: object, key?: KeyObject): string =>
  signed({ iss: PEER, aud: 'cluster', sub: 'ann', exp: FUTURE, ...claims }, header, key);

/** The claims endpoint and the webhook find their response in the URL and in the token. */
export function respond(url: string, body: string): Response {
  const [, path, argument = ''] = new URL(url, PEER).pathname.split('/');
  if (path === '.well-known') return Response.json({ issuer: PEER, jwks_uri: `${PEER}/keys` });
  if (path === 'keys') return Response.json({ keys: [keys.publicKey.export({ format: 'jwk' })] });
  if (path === 'claims') {
    const { status = 200, text, forged, ...claims } = decode(argument);
    return new Response(String(text ?? idToken(claims, {}, forged ? stranger : undefined)), { status: Number(status) });
  }
  const { apiVersion, kind, spec } = JSON.parse(body);
  return Response.json({ apiVersion, kind, status: spec.token.startsWith('hook:') ? decode(spec.token.slice(5)) : {} });
}

const each = (names: string[], values: unknown[]): object[] =>
  names.flatMap((name) => values.map((value) => ({ [name]: value })));

const ID_CLAIMS = [
  {},
  ...each(
    ['exp', 'nbf', 'iat'],
    [null, true, [], '', 'today', '2999-01-01', '0x7ffffffff', ' 1', '1e999', '1', 1.5, 1e13, '4e10'],
  ),
  { exp: 1e19 },
  { NBF: FUTURE },
  { Exp: 1 },
  { AUD: 'other' },
  { ISS: 'https://other.example' },
  ...each(['aud'], [null, 7, [], ['cluster', 7], ['cluster', null], ['cluster', ['x']], ['x', 'cluster']]),
  ...each(['nonce', 'at_hash', 'jti', 'groups'], [null, 7, ['a', 7]]),
  ...each(['_claim_names'], [null, 7, {}, { a: 7 }, { a: '' }, { a: 'missing' }]),
  ...each(['_claim_sources'], [null, 7, { s: 7 }, { s: { endpoint: 7 } }, { s: { access_token: 7 } }]),
  ...[{}, { s: {} }, { s: { JWT: 7 } }].map((sources) => ({ _claim_names: { groups: 's' }, _claim_sources: sources })),
];
const HEADERS = [{ kid: 7 }, { kid: 'other' }, { alg: 'ES384' }, { crit: ['x'], x: 1 }, { crit: ['b64'], b64: false }];
const DISTRIBUTED = [
  ...[
    {},
    { status: 404 },
    { status: 299 },
    { text: 'x' },
    { forged: true },
    { exp: 1 },
    { aud: 'x' },
    { nbf: 'x' },
    { iss: `${PEER}/.well-known` },
  ].map((more) => ({ groups: ['far'], ...more })),
  {},
  { groups: 7 },
];
const WEBHOOK = [
  {},
  { authenticated: 'true' },
  { authenticated: false, error: 'revoked' },
  { error: 7 },
  ...each(['audiences'], ['other', ['other'], [7], [null], null]),
  ...each(
    ['user'],
    [
      'ann',
      { username: 7 },
      { username: 'ann', groups: 'a' },
      { username: 'ann', extra: { scope: 'read' } },
      { username: 'ann', groups: [null] },
    ],
  ),
];
const BOOTSTRAP = [
  {},
  { type: 'Opaque' },
  { deleting: 'true' },
  { 'token-id': 'abcdef' },
  { 'token-secret': 'x' },
  ...each(['usage-bootstrap-authentication'], ['', 'True', '\ufefftrue']),
  ...each(
    ['expiration'],
    [
      '2999-01-01T00:00:00Z',
      '2999-01-01T00:00:00,5+01:00',
      '2001-01-01T00:00:00Z',
      '2999',
      '2999-01-01',
      '2999-01-01T00:00:00',
      '2999-02-31T00:00:00Z',
      '2999-01-01t00:00:00z',
    ],
  ),
  ...each(['auth-extra-groups'], ['system:bootstrappers:a', 'system:bootstrappers:a,', ',', 'system:masters']),
];
const ACCOUNT_CLAIMS = [
  {},
  ...each(['exp', 'nbf', 'iat'], [null, '1', 1, FUTURE]),
  ...each(['aud'], [null, 'other', [ACCOUNT_ISSUER, 7]]),
  ...each(['sub', 'jti'], [7]),
];
const [present, absent] = [
  { name: 'bound', uid: '{secret}' },
  { name: 'absent', uid: 'x' },
];
const BINDINGS = [
  ...each(['pod', 'secret', 'node', 'serviceaccount'], ['x', [], absent]),
  ...each(['secret', 'serviceaccount'], [{ name: 'bound', uid: 'x' }]),
  { secret: present },
  { secret: present, pod: absent },
  { secret: present, node: absent },
  { warnafter: 'x' },
  ...each(['validatingwebhookconfiguration', 'mutatingwebhookconfiguration'], [absent]),
];
const LEGACY_CLAIMS = [
  {},
  { deleting: 'secrets' },
  { deleting: 'serviceaccounts' },
  ...each(
    [
      'sub',
      ...['namespace', 'secret.name', 'service-account.name', 'service-account.uid'].map((name) => `${LEGACY}/${name}`),
    ],
    ['', 'x'],
  ),
];

/** Throws unless the request succeeds. */
export type Send = (method: string, path: string, body?: object) => Promise<JsonObject>;

/** Creates the objects that the tokens need. Returns the tokens by title. */
export async function makeTokens(send: Send): Promise<Map<string, string>> {
  const tokens = new Map([
    ['blank', ' x'],
    ['unknown', 'x'],
  ]);
  async function add(
    kind: string,
    cases: object[],
    make: (fields: JsonObject, i: number) => string | Promise<string>,
  ): Promise<void> {
    for (const [i, fields] of cases.entries())
      tokens.set(`${kind} ${JSON.stringify(fields)}`, await make(fields as JsonObject, i));
  }
  async function create(resource: string, name: string, fields: object = {}, deleting = false): Promise<string> {
    const { metadata } = await send('POST', `${NAMESPACE}/${resource}`, {
      metadata: { name, finalizers: ['example.com/keep'] },
      ...fields,
    });
    if (deleting) await send('DELETE', `${NAMESPACE}/${resource}/${name}`);
    return String((metadata as JsonObject).uid);
  }
  const [uid, secretUid] = [await create('serviceaccounts', 'bound'), await create('secrets', 'bound')];
  const accountToken = (claims: object, binding: object = {}): string =>
    signed({
      iss: ACCOUNT_ISSUER,
      'kubernetes.io': { namespace: 'kube-system', serviceaccount: { name: 'bound', uid }, ...binding },
      ...claims,
    });

  await add('ID token', ID_CLAIMS, (claims) => idToken(claims));
  await add('ID token header', HEADERS, (header) => idToken({}, header));
  await add('distributed claim', DISTRIBUTED, (response) =>
    idToken({
      _claim_names: { groups: 's' },
      _claim_sources: { s: { endpoint: `${PEER}/claims/${encode(response)}` } },
    }),
  );
  await add(
    'webhook',
    WEBHOOK,
    (status) => `hook:${encode({ authenticated: true, user: { username: 'ann' }, ...status })}`,
  );
  await add('service account', ACCOUNT_CLAIMS, (claims) => accountToken(claims));
  await add('bound to', BINDINGS, (binding) =>
    accountToken({}, JSON.parse(JSON.stringify(binding).replace('{secret}', secretUid))),
  );
  await add('bootstrap', BOOTSTRAP, async ({ type = 'bootstrap.kubernetes.io/token', deleting, ...fields }, i) => {
    const [id, secret] = [String(i).padStart(6, '0'), '0123456789abcdef'];
    const stringData = { 'token-id': id, 'token-secret': secret, 'usage-bootstrap-authentication': 'true', ...fields };
    await create('secrets', `bootstrap-token-${id}`, { type, stringData }, Boolean(deleting));
    return `${id}.${secret}`;
  });
  await add('legacy', LEGACY_CLAIMS, async ({ deleting, ...claims }, i) => {
    const name = `legacy-${i}`;
    const token = signed({
      iss: 'kubernetes/serviceaccount',
      sub: `system:serviceaccount:kube-system:${name}`,
      [`${LEGACY}/namespace`]: 'kube-system',
      [`${LEGACY}/secret.name`]: name,
      [`${LEGACY}/service-account.name`]: name,
      [`${LEGACY}/service-account.uid`]: await create('serviceaccounts', name, {}, deleting === 'serviceaccounts'),
      ...claims,
    });
    await create('secrets', name, { stringData: { token } }, deleting === 'secrets');
    return token;
  });
  return tokens;
}

/** One line for each token: its user and groups, or that it is rejected. */
export async function reviewAll(send: Send, tokens: Map<string, string>): Promise<string> {
  let lines = '';
  for (const [title, token] of tokens) {
    const review = await send('POST', '/apis/authentication.k8s.io/v1/tokenreviews', { spec: { token } });
    const { authenticated, user, error } = review.status as { authenticated?: true; user: JsonObject; error?: string };
    const rejection = error === undefined ? 'ignored' : 'rejected';
    lines += `${title} => ${authenticated ? JSON.stringify([user.username, user.groups]) : rejection}\n`;
  }
  return lines;
}
