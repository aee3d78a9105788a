/** The annotations in which a v1 PodCertificateRequest keeps the key of a v1beta1 one. */
import { expect, test } from 'vitest';
import { fixedKey, publicKeyOf, signatureOf, stubRequest } from '../../../conformance/x509.mjs';
import { identity, requests } from './new-apis.ts';
import { appWith } from './support.ts';

const FLAGS = ['--kubernetes-version=1.37', '--runtime-config=certificates.k8s.io/v1beta1=true'];
const MERGE = { 'content-type': 'application/merge-patch+json' };
const pkixPublicKey = publicKeyOf(fixedKey(1)).toString('base64');
const proofOfPossession = signatureOf(fixedKey(1), Buffer.from(identity.podUID)).toString('base64');
const forged = {
  'certificates.k8s.io/pkix-public-key': publicKeyOf(fixedKey(2)).toString('base64'),
  'certificates.k8s.io/proof-of-possession': proofOfPossession,
};

test('a new request cannot bring an unverified key in annotations', async () => {
  const app = await appWith(FLAGS);
  const create = (spec: object) =>
    app.call('POST', requests('v1'), { metadata: { name: 'r', annotations: forged }, spec: { ...identity, ...spec } });
  expect((await create({})).status).toBe(422);
  expect((await create({ stubPKCS10Request: stubRequest(fixedKey(1)).toString('base64') })).status).toBe(201);
  expect((await app.call('GET', `${requests('v1beta1')}/r`)).body.spec.pkixPublicKey).toBeNull();
});

test.each([
  ['v1', 422],
  ['v1beta1', 200],
])('an update in %s cannot replace the key through annotations', async (version, status) => {
  const app = await appWith(FLAGS);
  const spec = { ...identity, pkixPublicKey, proofOfPossession };
  await app.call('POST', requests('v1beta1'), { metadata: { name: 'r' }, spec });
  const patched = await app.call('PATCH', `${requests(version)}/r`, { metadata: { annotations: forged } }, MERGE);
  expect(patched.status).toBe(status);
  expect((await app.call('GET', `${requests('v1beta1')}/r`)).body.spec).toMatchObject(spec);
});
