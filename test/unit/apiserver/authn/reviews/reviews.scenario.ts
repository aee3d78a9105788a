import { readFileSync } from 'node:fs';
import { expect, test, vi } from 'vitest';
import { RELEASES } from '../../../../../src/machinery/api/releases.ts';
import { testApp } from '../../../../support/app.ts';
import { authentication, keys, makeTokens, PEER, respond, reviewAll, type Send } from './cases.ts';

test.each(RELEASES)('odd tokens are reviewed as by kube-apiserver %s', async (kubernetesVersion) => {
  vi.spyOn(console, 'warn').mockReturnValue(undefined);
  const app = await testApp(['kube-system'], async ({ url, body }) => respond(url, String(body)), {
    kubernetesVersion,
    serviceAccountPublicKeys: [{ kid: 'test', publicJwk: keys.publicKey.export({ format: 'jwk' }) }],
    authentication: { ...authentication(''), tokenWebhook: { version: 'v1beta1', connection: { server: PEER } } },
  });
  const send: Send = async (...request) => {
    const { status, body } = await app.call(...request);
    expect(status, JSON.stringify(body)).toBeLessThan(300);
    return body;
  };
  const recorded = readFileSync(`${import.meta.dirname}/recorded-${kubernetesVersion}.txt`, 'utf8');
  expect(await reviewAll(send, await makeTokens(send))).toBe(recorded);
});
