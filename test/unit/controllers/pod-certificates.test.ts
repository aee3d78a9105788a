import 'reflect-metadata';
import { Pkcs10CertificateRequestGenerator } from '@peculiar/x509';
import { beforeEach, expect, test } from 'vitest';
import { Cluster } from './support.ts';

const MINUTE = 60_000;
const NAMESPACE = '/api/v1/namespaces/a';
const REQUESTS = '/apis/certificates.k8s.io/v1/namespaces/a/podcertificaterequests';
const algorithm = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
const keys = (await crypto.subtle.generateKey(algorithm, true, ['sign', 'verify'])) as CryptoKeyPair;
const stub = await Pkcs10CertificateRequestGenerator.create({ keys, signingAlgorithm: algorithm });

let cluster: Cluster;
beforeEach(async () => {
  cluster = await Cluster.make('all', undefined, { kubernetesVersion: '1.37', serverCA: '' });
  await cluster.api.create('/api/v1/namespaces', { metadata: { name: 'a' } });
});

async function createRequest(name: string): Promise<void> {
  const references = ['pod', 'serviceAccount', 'node'].flatMap((kind) => [
    [`${kind}Name`, 'x'],
    [`${kind}UID`, 'x'],
  ]);
  const spec = {
    signerName: 'example.com/s',
    stubPKCS10Request: stub.toString('base64'),
    ...Object.fromEntries(references),
  };
  await cluster.api.create(REQUESTS, { metadata: { name }, spec });
  await cluster.settle();
}

test('requests are deleted 15 to 20 minutes after their creation, and share their work', async () => {
  await cluster.pass(MINUTE);
  for (const name of ['a', 'b']) await createRequest(name);
  expect(await cluster.work()).toHaveLength(1);
  await cluster.pass(10 * MINUTE);
  await createRequest('young');
  cluster.evict();
  await cluster.pass(5 * MINUTE - 1);
  expect(await cluster.names(REQUESTS)).toEqual(['a', 'b', 'young']);
  await cluster.pass(5 * MINUTE);
  expect(await cluster.names(REQUESTS)).toEqual(['young']);
  await cluster.idle(10 * MINUTE);
  expect(await cluster.names(REQUESTS)).toEqual([]);
});

test('a rejected deletion is retried, and stops no other', async () => {
  for (const name of ['a', 'b']) await createRequest(name);
  cluster.intercept = ({ path }) => (path === `${REQUESTS}/a` ? 'no' : undefined);
  await cluster.pass(15 * MINUTE);
  expect(await cluster.names(REQUESTS)).toEqual(['a']);
  cluster.intercept = undefined;
  await cluster.idle(MINUTE);
  expect(await cluster.names(REQUESTS)).toEqual([]);
});

test('requests count against a quota, and go with their namespace', async () => {
  await createRequest('a');
  const count = { 'count/podcertificaterequests.certificates.k8s.io': '1' };
  await cluster.api.create(`${NAMESPACE}/resourcequotas`, { metadata: { name: 'q' }, spec: { hard: count } });
  await cluster.settle();
  expect((await cluster.find(`${NAMESPACE}/resourcequotas/q`)).status.used).toEqual(count);
  await expect(createRequest('b')).rejects.toThrow('exceeded quota');
  await cluster.api.delete(NAMESPACE, {});
  await cluster.settle();
  await cluster.pass(MINUTE);
  expect([await cluster.find(NAMESPACE), await cluster.names(REQUESTS)]).toEqual([undefined, []]);
});

test('no work is left after a rollback', async () => {
  await createRequest('a');
  await cluster.restart({ kubernetesVersion: '1.36' });
  await cluster.idle();
});
