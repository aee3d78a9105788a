import { createHmac } from 'node:crypto';
import { beforeEach, describe, expect, test } from 'vitest';
import { makeServiceAccountKey } from '../../../src/apiserver/tenants/pki.ts';
import { createPod, NOW, NS, PODS } from './objects.ts';
import { Cluster } from './support.ts';

const SECRETS = `${NS}/secrets`;
const ACCOUNTS = `${NS}/serviceaccounts`;
const DAY = 86_400_000;

let cluster: Cluster;
beforeEach(async () => {
  cluster = await Cluster.make('all', undefined, { serviceAccountKeys: [await makeServiceAccountKey()] });
});

const createAccount = (more: object = {}) =>
  cluster.api.create(ACCOUNTS, { apiVersion: 'v1', kind: 'ServiceAccount', metadata: { name: 'ci' }, ...more });

async function createToken(annotations: object = {}) {
  await cluster.api.create(SECRETS, {
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name: 't', annotations: { 'kubernetes.io/service-account.name': 'ci', ...annotations } },
    type: 'kubernetes.io/service-account-token',
  });
  await cluster.settle();
  return cluster.find(`${SECRETS}/t`);
}

describe('a token Secret', () => {
  test('gets a token that authenticates, and goes with its account', async () => {
    const account = await createAccount();
    const { data, metadata } = await createToken();
    expect([atob(data['ca.crt']), atob(data.namespace)]).toEqual(['CA', 'default']);
    expect(metadata.annotations['kubernetes.io/service-account.uid']).toBe(account.metadata.uid);
    const review = await cluster.api.create('/apis/authentication.k8s.io/v1/tokenreviews', {
      apiVersion: 'authentication.k8s.io/v1',
      kind: 'TokenReview',
      metadata: {},
      spec: { token: atob(data.token) },
    });
    expect(review.status).toMatchObject({ user: { username: 'system:serviceaccount:default:ci' } });
    await cluster.api.delete(`${ACCOUNTS}/ci`, {});
    await cluster.idle();
    expect(await cluster.names(SECRETS)).toEqual([]);
  });

  test('is deleted if its account does not exist, or has another uid', async () => {
    expect(await createToken()).toBeUndefined();
    await createAccount();
    expect(await createToken({ 'kubernetes.io/service-account.uid': 'other' })).toBeUndefined();
    expect(await createToken({ 'kubernetes.io/service-account.name': '../a/b' })).toBeUndefined();
    await cluster.idle();
  });

  test('keeps its token and gets the new CA', async () => {
    await createAccount();
    const { data } = await createToken();
    await cluster.restart({ serverCA: 'NEW' });
    await cluster.idle();
    expect((await cluster.find(`${SECRETS}/t`)).data).toEqual({ ...data, 'ca.crt': btoa('NEW') });
  });

  test('leaves the list of its account when it is deleted', async () => {
    await createAccount({ secrets: [{ name: 't' }, { name: 'other' }] });
    await createToken();
    await cluster.api.delete(`${SECRETS}/t`, {});
    await cluster.idle();
    expect((await cluster.find(`${ACCOUNTS}/ci`)).secrets).toEqual([{ name: 'other' }]);
  });

  test('that its account lists is invalid after a year unmounted and unused, and deleted after another', async () => {
    const invalidSince = async () =>
      (await cluster.find(`${SECRETS}/t`)).metadata.labels?.['kubernetes.io/legacy-token-invalid-since'];
    await createAccount({ secrets: [{ name: 't' }] });
    await createToken();
    await createPod(cluster, 'p', { volumes: [{ name: 'v', secret: { secretName: 't' } }] });
    await cluster.pass(370 * DAY);
    expect(await invalidSince()).toBeUndefined();
    await cluster.api.delete(`${PODS}/p`, NOW);
    await cluster.pass(DAY);
    expect(await invalidSince()).toBe('2027-12-05');
    await cluster.pass(364 * DAY);
    expect(await cluster.names(SECRETS)).toEqual(['t']);
    await cluster.idle(2 * DAY);
    expect(await cluster.names(SECRETS)).toEqual([]);
  });
});

test('cluster-info is signed with each signing token while it lasts', async () => {
  const INFO = '/api/v1/namespaces/kube-public/configmaps';
  const addToken = (id: string, more: object) =>
    cluster.api.create('/api/v1/namespaces/kube-system/secrets', {
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: { name: `bootstrap-token-${id}` },
      type: 'bootstrap.kubernetes.io/token',
      stringData: { 'token-id': id, 'token-secret': '0123456789abcdef', ...more },
    });
  await addToken('abcdef', { 'usage-bootstrap-signing': 'true', expiration: '2026-11-29T13:00:00Z' });
  await addToken('nosign', {});
  await cluster.api.create(INFO, {
    apiVersion: 'v1',
    kind: 'ConfigMap',
    metadata: { name: 'cluster-info' },
    data: { kubeconfig: 'text' },
  });
  await cluster.settle();
  const [header, payload] = ['{"alg":"HS256","kid":"abcdef"}', 'text'].map((part) =>
    Buffer.from(part).toString('base64url'),
  );
  const signature = createHmac('sha256', '0123456789abcdef').update(`${header}.${payload}`).digest('base64url');
  expect((await cluster.find(`${INFO}/cluster-info`)).data).toEqual({
    kubeconfig: 'text',
    'jws-kubeconfig-abcdef': `${header}..${signature}`,
  });
  await cluster.idle(DAY);
  expect((await cluster.find(`${INFO}/cluster-info`)).data).toEqual({ kubeconfig: 'text' });
});
