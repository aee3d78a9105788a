/** A certificate has the identity that was approved. */
import 'reflect-metadata';
import { X509Certificate } from 'node:crypto';
import { X509CertificateGenerator } from '@peculiar/x509';
import { beforeAll, describe, expect, test, vi } from 'vitest';
import type { Tree } from '../../e2e/api.ts';
import { SETTINGS } from '../../upstream/certificates/cases.ts';
import { CN, der, ed25519, hex, KEYS, O, type Party, rdn, requestOf, UID } from '../../upstream/certificates/encode.ts';
import { alternativeNames, armor, REQUEST_FIELDS } from '../../upstream/certificates/oddities.ts';
import { Cluster } from './support.ts';

const PATH = '/apis/certificates.k8s.io/v1/certificatesigningrequests';
const CLIENT = 'kubernetes.io/kube-apiserver-client';
const KUBELET = 'kubernetes.io/kube-apiserver-client-kubelet';
const RENEWAL = 'Auto approving self kubelet client certificate after SubjectAccessReview.';
const NODE = [rdn(O, 'system:nodes'), rdn(CN, 'system:node:a')];
const OTHER_NODE = { rdns: [...NODE, rdn(CN, 'system:node:b')] };
const SUPERUSER = { rdns: [rdn(O, 'system:masters'), rdn(CN, 'ann')] };
const FORGED = { key: KEYS['another key signs']! };
const AS_NODE = { 'impersonate-user': 'system:node:a', 'impersonate-group': 'system:nodes' };

let cluster: Cluster;
beforeAll(async () => {
  cluster = await Cluster.make('all', undefined, SETTINGS);
});

const encoded = (party: Partial<Party>): Buffer => requestOf({ rdns: NODE, extensions: [], key: ed25519(1), ...party });

async function submit(request: Buffer, signerName = CLIENT, as: object = {}): Promise<{ code: number; body: Tree }> {
  const spec = { request: btoa(armor(request)), signerName, usages: ['digital signature', 'client auth'] };
  const body = JSON.stringify({ metadata: { generateName: 'a-' }, spec });
  const headers = { 'content-type': 'application/json', ...as };
  const response = await cluster.connection.api(
    new Request(`https://loopback${PATH}`, { method: 'POST', headers, body }),
  );
  return { code: response.status, body: await response.json() };
}

const pending = async (signerName: string, as: object): Promise<string> =>
  `${PATH}/${(await submit(encoded({}), signerName, as)).body.metadata.name}`;

/** Passes neither admission nor validation, like a request that an earlier release stored. */
async function replaceRequest(path: string, party: Partial<Party>): Promise<void> {
  const { metadata, spec } = await cluster.find(path);
  const key = `/registry/certificatesigningrequests/${metadata.name}`;
  const [record] = (await cluster.keyspace.get([key], { type: 'linearizable' })).records;
  const text = new TextDecoder().decode(record!.value).replace(spec.request, btoa(armor(encoded(party))));
  const put = { type: 'put', key, meta: record!.meta, value: new TextEncoder().encode(text) } as const;
  await cluster.keyspace.propose({ conditions: [], operations: [put] });
}

const decide = async (path: string, type: string, message = ''): Promise<Tree> =>
  cluster.api.update(`${path}/approval`, {
    ...(await cluster.api.get(path)),
    status: { conditions: [{ type, status: 'True', message }] },
  });

/** Approves a request before `party` replaces its contents. Returns the certificate, or why there is none. */
async function signed(party: Partial<Party>, { signer = CLIENT, as = {}, approval = '' } = {}): Promise<string> {
  const path = await pending(signer, as);
  await decide(path, 'Approved', approval);
  await replaceRequest(path, party);
  await cluster.settle();
  const { certificate, conditions } = (await cluster.find(path)).status;
  return certificate ? atob(certificate) : conditions.find(({ type }: Tree) => type === 'Failed').message;
}

async function subjectOf(party: Partial<Party>): Promise<object> {
  const outcome = await signed(party);
  expect(outcome).toContain('BEGIN CERTIFICATE');
  return { ...new X509Certificate(outcome).toLegacyObject().subject };
}

describe('a new request', () => {
  test('is accepted from a node in its own name', async () => {
    expect((await submit(encoded({}), KUBELET, AS_NODE)).code).toBe(201);
  });

  test.each([
    ['a bad signature', encoded(FORGED), 'verification failure'],
    ['trailing data', Buffer.concat([encoded({}), hex('0500')]), 'trailing data'],
    ['invalid UTF-8', encoded({ rdns: [rdn(CN, der(12, hex('ff')))] }), 'invalid UTF-8'],
    ['two lists of names', encoded({ edit: REQUEST_FIELDS['names in two attributes']! }), 'duplicate'],
  ])('with %s gets 422', async (_, request, cause) => {
    const refused = { code: 422, body: { message: expect.stringContaining(cause) } };
    expect(await submit(request, 'example.com/signer')).toMatchObject(refused);
  });

  test('is judged by its last common name', async () => {
    const refused = { code: 403, body: { message: expect.stringContaining('CN=system:node:a') } };
    expect(await submit(encoded(OTHER_NODE), KUBELET, AS_NODE)).toMatchObject(refused);
  });

  test('cannot ask for system:masters', async () => {
    const refused = { code: 403, body: { message: expect.stringContaining('system:masters group is not allowed') } };
    expect(await submit(encoded(SUPERUSER))).toMatchObject(refused);
  });
});

describe('a certificate', () => {
  test('has the literal values of its request', async () => {
    const [quoted, asHex] = ['"system:masters"', `#${der(12, 'admin').toString('hex')}`];
    expect(await subjectOf({ rdns: [rdn(O, quoted), rdn(CN, asHex)] })).toEqual({ O: quoted, CN: asHex });
  });

  test('has the last common name of its request, and no UID', async () => {
    expect(await subjectOf({ rdns: [rdn(CN, 'admin'), rdn(UID, '7'), rdn(CN, 'ann')] })).toEqual({ CN: 'ann' });
  });

  test('has only the kinds of alternative names that Kubernetes copies', async () => {
    const registeredId = der(0x88, hex('2a03'));
    const outcome = await signed({ extensions: [alternativeNames(der(0x82, 'a.example'), registeredId)] });
    expect(outcome).toContain('BEGIN CERTIFICATE');
    expect(new X509Certificate(outcome).subjectAltName).toBe('DNS:a.example');
  });

  test('with another identity is not published', async () => {
    const { create } = X509CertificateGenerator;
    using _wrongSubject = vi
      .spyOn(X509CertificateGenerator, 'create')
      .mockImplementation((fields) => create({ ...fields, subject: 'O=system:nodes, CN=system:node:b' }));
    expect(await signed({})).toBe('the certificate would not have the requested identity');
  });
});

describe('a request that an earlier release stored', () => {
  const OWN_NAME = 'can only create a node CSR with CN=system:node:a';

  test('is not signed with a bad signature', async () => {
    expect(await signed(FORGED)).toBe('x509: Ed25519 verification failure');
  });

  test('can be denied with a bad signature, but not approved', async () => {
    const path = await pending(CLIENT, {});
    await replaceRequest(path, FORGED);
    await expect(decide(path, 'Approved')).rejects.toThrow('x509: Ed25519 verification failure');
    expect((await decide(path, 'Denied')).status.conditions).toMatchObject([{ type: 'Denied' }]);
  });

  test('is not signed for system:masters', async () => {
    expect(await signed(SUPERUSER)).toContain('system:masters group is not allowed');
  });

  test('is not signed for another node than its author', async () => {
    expect(await signed({}, { signer: KUBELET, as: AS_NODE })).toContain('BEGIN CERTIFICATE');
    expect(await signed(OTHER_NODE, { signer: KUBELET, as: AS_NODE })).toBe(OWN_NAME);
  });

  test('is not signed for another name if it was approved as a renewal', async () => {
    expect(await signed(OTHER_NODE, { signer: KUBELET })).toContain('BEGIN CERTIFICATE');
    expect(await signed(OTHER_NODE, { signer: KUBELET, approval: RENEWAL })).toContain('can only create a node CSR');
  });

  test('is not approved as a renewal for another node', async () => {
    await cluster.api.create('/apis/rbac.authorization.k8s.io/v1/clusterrolebindings', {
      metadata: { name: 'renewals' },
      roleRef: { kind: 'ClusterRole', name: 'system:certificates.k8s.io:certificatesigningrequests:selfnodeclient' },
      subjects: [{ kind: 'Group', name: 'system:nodes' }],
    });
    const [own, other] = [await pending(KUBELET, AS_NODE), await pending(KUBELET, AS_NODE)];
    await replaceRequest(other, OTHER_NODE);
    await cluster.settle();
    expect((await cluster.find(own)).status.conditions).toMatchObject([{ type: 'Approved', message: RENEWAL }]);
    expect((await cluster.find(other)).status).toEqual({});
  });
});

test('a bootstrap token whose expiration is not RFC 3339 is deleted', async () => {
  const secrets = '/api/v1/namespaces/kube-system/secrets';
  for (const [id, expiration] of Object.entries({ strict: '2099-01-01T00:00:00Z', sloppy: '2099-01-01' })) {
    const metadata = { name: `bootstrap-token-${id}` };
    await cluster.api.create(secrets, { metadata, type: 'bootstrap.kubernetes.io/token', stringData: { expiration } });
  }
  await cluster.settle();
  expect(await cluster.names(secrets)).toEqual(['bootstrap-token-strict']);
});
