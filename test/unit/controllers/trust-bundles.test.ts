import 'reflect-metadata';
import { createHash } from 'node:crypto';
import { expect, test } from 'vitest';
import { isSynced, markerOperation, parseMarker, syncedFor } from '../../../src/apiserver/bootstrap/marker.ts';
import type { StoredRecord } from '../../../src/protocol/storage/keyspace.ts';
import { authority } from '../../support/authority.ts';
import { Cluster } from './support.ts';

const SIGNER = 'kubernetes.io/kube-apiserver-serving';
const BUNDLES = '/apis/certificates.k8s.io/v1/clustertrustbundles';
const BETA = { featureGates: { ClusterTrustBundle: true }, runtimeConfig: { 'certificates.k8s.io/v1beta1': true } };
const [first, second] = [(await authority('first')).certificate, (await authority('second')).certificate];

const nameFor = (pem: string): string =>
  `kubernetes.io:kube-apiserver-serving:${createHash('sha256').update(pem).digest('hex').slice(0, 24)}`;

const make = (settings: object = { kubernetesVersion: '1.37' }) =>
  Cluster.make('all', undefined, { serverCA: first, ...settings });

test("the server's CA is the only bundle of its signer, whatever clients do", async () => {
  const cluster = await make();
  const path = `${BUNDLES}/${nameFor(first)}`;
  const edits = [
    () => cluster.api.delete(path, {}),
    () => cluster.api.mergePatch(path, { spec: { trustBundle: second } }),
    () =>
      cluster.api.create(BUNDLES, {
        metadata: { name: nameFor(second) },
        spec: { signerName: SIGNER, trustBundle: second },
      }),
  ];
  await cluster.api.create(BUNDLES, { metadata: { name: 'other' }, spec: { trustBundle: second } });
  for (const edit of edits) {
    await edit();
    await cluster.idle();
    expect(await cluster.names(BUNDLES)).toEqual([nameFor(first), 'other']);
    expect((await cluster.find(path)).spec).toEqual({ signerName: SIGNER, trustBundle: first });
  }
  await cluster.restart({ serverCA: second });
  await cluster.idle();
  expect(await cluster.names(BUNDLES)).toEqual([nameFor(second), 'other']);
});

test.each(['', 'not a certificate'])('the CA %j is not published, and not retried', async (serverCA) => {
  const cluster = await make({ kubernetesVersion: '1.37', serverCA });
  await cluster.idle();
  expect(await cluster.names(BUNDLES)).toEqual([]);
});

test('the publisher is switched by name', async () => {
  const cluster = await make({ kubernetesVersion: '1.37', controlLoops: ['namespace'] });
  expect(await cluster.names(BUNDLES)).toEqual([]);
  await cluster.restart({ controlLoops: ['namespace', 'clustertrustbundle-publisher'] });
  expect(await cluster.names(BUNDLES)).toEqual([nameFor(first)]);
});

test('1.36 publishes with the beta API, under a marker that the previous release also computes', async () => {
  const cluster = await make(BETA);
  await cluster.idle();
  expect(await cluster.names(BUNDLES.replace('/v1/', '/v1beta1/'))).toEqual([nameFor(first)]);
  const { config } = cluster.connection;
  const record = markerOperation(syncedFor(config)) as unknown as StoredRecord;
  expect(JSON.parse(new TextDecoder().decode(record.value)).synced.loops.at(-1)).toBe('ttl');
  expect(isSynced(parseMarker(record)?.synced, config)).toBe(true);
});
