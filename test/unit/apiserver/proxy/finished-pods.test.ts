import { expect, test } from 'vitest';
import { testApp } from '../../../support/app.ts';

const CORE = '/api/v1/namespaces/default';
const ADDRESS = '10.2.0.5';

test.each([
  [{ phase: 'Running' }, 200, 2],
  [{ phase: 'Succeeded' }, 503, 0],
  [{ phase: 'Failed' }, 503, 0],
  [{ phase: 'Running', conditions: [{ type: 'PodReadyToStartContainers', status: 'False' }] }, 503, 0],
])('the proxies dial a pod only while it has its address: %j', async (status, code, dials) => {
  const urls: string[] = [];
  const { call } = await testApp(['default'], async ({ url }) => {
    urls.push(url);
    return Response.json({});
  });
  await call('POST', `${CORE}/serviceaccounts`, { metadata: { name: 'default' } });
  const spec = { containers: [{ name: 'c', image: 'i' }] };
  const { body: pod } = await call('POST', `${CORE}/pods`, { metadata: { name: 'p' }, spec });
  await call('PUT', `${CORE}/pods/p/status`, { ...pod, status: { ...pod.status, podIP: ADDRESS, ...status } });
  const addresses = [{ ip: ADDRESS, targetRef: { kind: 'Pod', namespace: 'default', name: 'p' } }];
  await call('POST', `${CORE}/endpoints`, {
    metadata: { name: 's' },
    subsets: [{ addresses, ports: [{ name: 'web', port: 8080 }] }],
  });

  for (const target of ['pods/p:8080', 'services/s:web'])
    expect((await call('GET', `${CORE}/${target}/proxy/`)).status, target).toBe(code);
  expect(urls).toHaveLength(dials);
});
