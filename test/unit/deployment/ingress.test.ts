import { expect, test } from 'vitest';
import { labelOf } from '../../../src/apiserver/config/ingress-names.ts';
import { memoryDeployment } from '../../support/memory-deployment.ts';

const deployment = await memoryDeployment({ GUNWALE_INGRESS_DOMAIN: 'example.net' });
const urlOf = (uid: string): string =>
  `https://${labelOf(uid, { metadata: { namespace: 'default', name: 'web' } }, '')}.example.net/a?b`;

test('a visit in clear text is redirected to HTTPS', async () => {
  const url = urlOf('default');
  const request = Object.assign(new Request(url.replace('https:', 'http:')), { cf: { tlsVersion: '' } });
  const response = await deployment.fetch(request);
  expect([response.status, response.headers.get('location')]).toEqual([308, url]);
});

test("the operator's routes are not served below the domain, and a name is off by default", async () => {
  await deployment.create('default', {});
  const headers = { authorization: `Bearer ${deployment.operatorToken}` };
  for (const path of ['/gunwale/v1/clusters/default', '/clusters/system/version', '/']) {
    const response = await deployment.fetch(new Request(new URL(path, urlOf('default')), { headers }));
    expect([response.status, await response.text()]).toEqual([404, 'No Ingress is served at this address.\n']);
  }
});
