import { expect, test } from 'vitest';
import { parseAllDocuments } from 'yaml';
import { addonManifests } from '../../../src/cli/node/addons.ts';
import { type Client, RequestError } from '../../../src/cli/shared/client.ts';

/** A cluster with these Service ranges, and this endpoint of the `kubernetes` Service. */
function clusterWith(ranges: string, endpoint?: string): Client {
  const json = async (_: string, path: string): Promise<unknown> => {
    if (path.includes('/servicecidrs/')) return { spec: { cidrs: ranges.split(',') } };
    if (endpoint === undefined) throw new RequestError(404, 'not found');
    return { endpoints: [{ addresses: [endpoint] }], ports: [{ port: 8443 }] };
  };
  return { json, target: { server: 'https://deployment.test' } } as Client;
}

test.each([
  ['10.0.0.0/24', '127.0.0.1', '240.0.0.1:6443', '10.0.0.10'],
  ['10.0.0.16/28', undefined, '240.0.0.1:6443', '10.0.0.26'],
  ['fd00::/112', '::1', '[fd67:756e:7761::1]:6443', 'fd00::a'],
  ['10.96.0.0/12', '192.0.2.1', '192.0.2.1:8443', '10.96.0.10'],
  ['fd00::/112,10.0.0.0/24', '2001:db8::1', '[2001:db8::1]:8443', 'fd00::a'],
])('with %s and endpoint %s, kube-proxy calls %s and DNS is at %s', async (ranges, endpoint, server, clusterIP) => {
  const manifests = await addonManifests(clusterWith(ranges, endpoint));
  const objects = parseAllDocuments(manifests).map((document) => document.toJS());
  const find = (kind: string, name: string) => objects.find((o) => o.kind === kind && o.metadata.name === name);
  expect(find('ConfigMap', 'kube-proxy').data['kubeconfig.conf']).toContain(`server: https://${server}\n`);
  expect(find('Service', 'kube-dns').spec.clusterIP).toBe(clusterIP);
});

test('a Service range without a tenth address is refused', async () => {
  await expect(addonManifests(clusterWith('10.0.0.0/29'))).rejects.toThrow('10.0.0.0/29 is too small');
});
