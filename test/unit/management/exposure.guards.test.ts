/** What management hands to other programs. */
import { expect, it } from 'vitest';
import { contentsOf } from '../../../src/management/kubeconfig-secret/contents.ts';
import { overview } from '../../../src/management/overview.ts';

it("Argo CD is told to verify the server with the cluster's CA", async () => {
  const cluster = { metadata: { name: 'a' }, spec: { kubeconfigSecret: { namespace: 'a', format: 'argocd' } } };
  const deployment = { urlOf: async () => 'https://test/clusters/a' };
  const { data } = await contentsOf({ deployment, cluster } as never, 'CA', 'token');
  expect(JSON.parse(atob(data.config!)).tlsClientConfig).toEqual({ insecure: false, caData: btoa('CA') });
});

it("an overview is not cached, and passes on none of the caller's headers", async () => {
  const api = async ({ headers }: Request): Promise<Response> => Response.json([...headers]);
  const request = new Request('https://test', { headers: { authorization: 'Bearer of-system' } });
  const response = await overview.GET!({ tenant: { api }, request } as never);
  expect([response.headers.get('cache-control'), await response.json()]).toEqual(['no-store', []]);
});
