import { expect, test } from 'vitest';
import { testApp } from '../../../support/app.ts';

const CORE = '/api/v1/namespaces/default';
const ADDRESSES = { IPv4: '10.2.0.5', IPv6: 'fd00::5' } as const;

/** The URLs that 10 requests through the Service proxy of a 1.37 cluster reach. */
async function reached(isReady: Record<keyof typeof ADDRESSES, boolean>): Promise<Set<string>> {
  const urls = new Set<string>();
  const outbound = async ({ url }: { url: string }) => {
    urls.add(url);
    return new Response('hello');
  };
  const { call } = await testApp(['default'], outbound, { kubernetesVersion: '1.37' });
  await call('POST', `${CORE}/serviceaccounts`, { metadata: { name: 'default' } });
  const spec = { containers: [{ name: 'c', image: 'i' }] };
  const { body: pod } = await call('POST', `${CORE}/pods`, { metadata: { name: 'p' }, spec });
  const podIPs = Object.values(ADDRESSES).map((ip) => ({ ip }));
  await call('PUT', `${CORE}/pods/p/status`, { ...pod, status: { ...pod.status, podIP: ADDRESSES.IPv4, podIPs } });
  for (const addressType of ['IPv4', 'IPv6'] as const) {
    const targetRef = { kind: 'Pod', namespace: 'default', name: 'p' };
    await call('POST', '/apis/discovery.k8s.io/v1/namespaces/default/endpointslices', {
      metadata: { generateName: 's-', labels: { 'kubernetes.io/service-name': 's' } },
      addressType,
      ports: [{ name: 'web', port: 8080 }],
      endpoints: [{ addresses: [ADDRESSES[addressType]], conditions: { ready: isReady[addressType] }, targetRef }],
    });
  }
  for (let i = 0; i < 10; i++) await call('GET', `${CORE}/services/s:web/proxy/`);
  return urls;
}

test.each([
  [{ IPv4: true, IPv6: true }, ['http://10.2.0.5:8080/']],
  [{ IPv4: false, IPv6: true }, ['http://[fd00::5]:8080/']],
  [{ IPv4: false, IPv6: false }, []],
])('the Service proxy prefers ready endpoints of the primary family: %o', async (isReady, urls) => {
  expect([...(await reached(isReady))]).toEqual(urls);
});
