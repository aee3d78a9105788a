/** What the signer guards against by itself: requests that an earlier release stored, large ones, and its own errors. */
import 'reflect-metadata';
import { X509CertificateGenerator } from '@peculiar/x509';
import { afterEach, beforeAll, expect, test, vi } from 'vitest';
import * as rules from '../../../src/machinery/certificates/requests.ts';
import type { Tree } from '../../e2e/api.ts';
import { ordinaryRequest, SETTINGS } from '../../upstream/certificates/cases.ts';
import { CN, der, ed25519, KEYS, O, type Party, rdn, requestOf } from '../../upstream/certificates/encode.ts';
import { alternativeNames, armor, SPELLINGS } from '../../upstream/certificates/oddities.ts';
import { Cluster } from './support.ts';

vi.mock('../../../src/machinery/certificates/requests.ts', { spy: true });

const PATH = '/apis/certificates.k8s.io/v1/certificatesigningrequests';
const KUBELET = 'kubernetes.io/kube-apiserver-client-kubelet';
const RENEWAL = 'Auto approving self kubelet client certificate after SubjectAccessReview.';
const NODE = [rdn(O, 'system:nodes'), rdn(CN, 'system:node:a')];
const OTHER_NODE = { rdns: [...NODE, rdn(CN, 'system:node:b')] };
const SUPERUSER = { rdns: [rdn(O, SPELLINGS['BMP with a NUL']!('system:masters'))] };
const FORGED = { key: KEYS['another key signs']! };

let restricted: Cluster;
let open: Cluster;

beforeAll(async () => {
  const admissionPlugins = { disable: ['NodeRestriction', 'CertificateSubjectRestriction'] };
  restricted = await Cluster.make('all', undefined, SETTINGS);
  open = await Cluster.make('all', undefined, { ...SETTINGS, admissionPlugins });
});
afterEach(() => vi.restoreAllMocks());

const decide = async (on: Cluster, path: string, type: string, message = ''): Promise<Tree> =>
  on.api.update(`${path}/approval`, {
    ...(await on.api.get(path)),
    status: { conditions: [{ type, status: 'True', message }] },
  });

/** Stores a request of node `a` unchecked, and approves it if there is a message. */
async function store(on: Cluster, party: Partial<Party>, signerName: string, approval?: string): Promise<string> {
  const { spec } = ordinaryRequest();
  const valid = rules.verifiedRequestOf(spec);
  using _validation = vi.spyOn(rules, 'verifiedRequestOf').mockReturnValue(valid);
  using _superuser = vi.spyOn(rules, 'superuserError').mockReturnValue(undefined);
  using _otherNode = vi.spyOn(rules, 'otherNodeError').mockReturnValue(undefined);
  const request = btoa(armor(requestOf({ rdns: NODE, extensions: [], key: ed25519(1), ...party })));
  const name = crypto.randomUUID();
  const response = await on.connection.api(
    new Request(`https://loopback${PATH}`, {
      method: 'POST',
      headers: {
        'content-type': 'application/json',
        'impersonate-user': 'system:node:a',
        'impersonate-group': 'system:nodes',
      },
      body: JSON.stringify({ metadata: { name }, spec: { ...spec, request, signerName } }),
    }),
  );
  expect(response.status).toBe(201);
  if (approval !== undefined) await decide(on, `${PATH}/${name}`, 'Approved', approval);
  return `${PATH}/${name}`;
}

async function outcome(
  on: Cluster,
  party: Partial<Party>,
  signer = 'kubernetes.io/kube-apiserver-client',
  approval = '',
): Promise<string> {
  const path = await store(on, party, signer, approval);
  await on.settle();
  const { status } = await on.find(path);
  return status.certificate ? 'issued' : status.conditions.find(({ type }: Tree) => type === 'Failed')?.message;
}

test('a stored request for system:masters fails unless the cluster admits such requests', async () => {
  expect(await outcome(restricted, SUPERUSER)).toContain('system:masters group is not allowed');
  expect(await outcome(open, SUPERUSER)).toBe('issued');
});

test("a node's stored request for another node fails under NodeRestriction, or if approved as a renewal", async () => {
  const error = 'can only create a node CSR with CN=system:node:a';
  expect(await outcome(restricted, OTHER_NODE, KUBELET)).toBe(error);
  expect(await outcome(open, OTHER_NODE, KUBELET, RENEWAL)).toBe(error);
  expect(await outcome(open, OTHER_NODE, KUBELET)).toBe('issued');
});

test('a stored request with a wrong signature can fail or be denied, but not be approved', async () => {
  expect(await outcome(open, FORGED)).toBe('x509: Ed25519 verification failure');
  const path = await store(open, FORGED, KUBELET);
  await open.settle();
  await expect(decide(open, path, 'Approved')).rejects.toThrow('x509: Ed25519 verification failure');
  expect((await decide(open, path, 'Denied')).status.conditions).toMatchObject([{ type: 'Denied' }]);
});

test('a certificate with another identity is not published', async () => {
  const { create } = X509CertificateGenerator;
  vi.spyOn(X509CertificateGenerator, 'create').mockImplementation((fields) => create({ ...fields, subject: 'CN=b' }));
  expect(await outcome(open, {})).toBe('the certificate would not have the requested identity');
});

test.each([
  [11_000, 'issued'],
  [40_000, 'the request is larger than 92160 bytes'],
])('a request with %i names: %s', async (count, expected) => {
  const extensions = [alternativeNames(Buffer.alloc(count * 3, der(0x82, 'a')))];
  expect(await outcome(open, { extensions })).toBe(expected);
});
