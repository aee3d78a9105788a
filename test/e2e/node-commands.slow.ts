/** `gunwale node addons` and `node token --kubeadm` against `npm start`, without a node. */
import { createHash, createHmac, X509Certificate } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { parse } from 'yaml';
import { Client } from '../../src/cli/shared/client.ts';
import { type StartedCluster, startLocalCluster } from '../support/local-cluster.ts';
import { kubectlIn } from './cli/checkout.ts';
import { gunwale, outputOf } from './cli/run.ts';

/** From test/runner/network.sh. */
const ADDRESS = '198.18.0.1';
const CLUSTER_INFO = '/api/v1/namespaces/kube-public/configmaps/cluster-info';
let server: StartedCluster;

const cli = (line: string, at = server): Promise<string> =>
  outputOf(gunwale([...line.split(' '), '--data=data'], at.folder));
const kubectl = (line: string, at = server): Promise<string> =>
  kubectlIn(at.folder, 'data/kubeconfig', ...line.split(' '));

beforeAll(async () => {
  server = await startLocalCluster(['--bind-address=0.0.0.0', `--advertise-address=${ADDRESS}`]);
});

afterAll(async () => {
  await server.stop();
  server.remove();
});

test('the add-ons apply, and call the agent in a cluster that the advertised address does not lead to', async () => {
  const manifests = await cli('node addons default');
  expect(manifests).toContain(`server: https://${ADDRESS}:${server.run().port}\n`);
  writeFileSync(join(server.folder, 'addons.yaml'), manifests);
  expect((await kubectl('apply -f addons.yaml')).match(/ created$/gm)).toHaveLength(10);
  await cli('cluster create team --service-cluster-ip-range 10.9.0.0/24');
  expect(await cli('node addons team')).toMatch(/server: https:\/\/240\.0\.0\.1:6443\n.*clusterIP: "10\.9\.0\.10"/s);
  writeFileSync(join(server.folder, 'team.kubeconfig'), await cli('cluster kubeconfig team'));
  expect(await cli('node addons team --kubeconfig=team.kubeconfig')).toContain('10.9.0.10');
  await expect(cli('node token team --kubeadm')).rejects.toThrow('under a path');
});

test('kubeadm finds a signed cluster-info and its configuration, and a later token keeps edits', async () => {
  expect(await kubectl('get clusterrolebindings -o name')).not.toContain('kubeadm');
  await cli('node token default --kubeadm');
  await kubectl('patch -n kube-system configmap kubelet-config -p {"data":{"kubelet":"edited"}}');
  const outdated = { ClusterConfiguration: 'clusterName: edited\nkubernetesVersion: v1.35.0\n' };
  writeFileSync(join(server.folder, 'patch.json'), JSON.stringify({ data: outdated }));
  await kubectl('patch -n kube-system configmap kubeadm-config --patch-file patch.json');
  const [, , address, , token, , pin] = (await cli('node token default --kubeadm')).trim().split(' ');
  const authority = readFileSync(join(server.folder, 'data/pki/ca.crt'), 'utf8');
  const key = new X509Certificate(authority).publicKey.export({ type: 'spki', format: 'der' });
  expect(pin).toBe(`sha256:${createHash('sha256').update(key).digest('hex')}`);

  const anonymous = new Client({ server: `https://${address}`, authority });
  const { data } = await anonymous.json<{ data: Record<string, string> }>('GET', CLUSTER_INFO);
  expect(parse(data.kubeconfig!).clusters).toMatchObject([{ name: '', cluster: { server: `https://${address}` } }]);
  const [id, secret] = token!.split('.');
  const [header, , signature] = data[`jws-kubeconfig-${id}`]!.split('.');
  const signed = `${header}.${Buffer.from(data.kubeconfig!).toString('base64url')}`;
  expect(signature).toBe(createHmac('sha256', secret!).update(signed).digest('base64url'));

  const node = anonymous.withCredentials({ authorization: `Bearer ${token}` });
  const read = (path: string) => node.text('GET', `/api/v1/namespaces/kube-system/${path}`);
  expect(await read('configmaps/kubelet-config')).toContain('edited');
  expect(parse(JSON.parse(await read('configmaps/kubeadm-config')).data.ClusterConfiguration)).toEqual({
    clusterName: 'edited',
    kubernetesVersion: JSON.parse(await anonymous.text('GET', '/version')).gitVersion,
  });
  expect(await read('configmaps/kube-proxy')).toContain('KubeProxyConfiguration');
  await expect(read('secrets')).rejects.toThrow('403');
  await expect(node.text('GET', '/api/v1/nodes/new')).rejects.toThrow('404');
});

test.each([
  ['--advertise-address=127.0.0.1', 'loopback address 127.0.0.1'],
  [`--advertise-address=${ADDRESS}`, 'Check --bind-address'],
  [`--advertise-address=${ADDRESS} --bind-address=0.0.0.0 --anonymous-auth=false`, 'Turn on --anonymous-auth'],
  [`--advertise-address=${ADDRESS} --bind-address=0.0.0.0 --enable-bootstrap-token-auth=false`, 'refuses bootstrap'],
])('with %s, --kubeadm says why it cannot work and leaves no token', async (flags, message) => {
  const other = await startLocalCluster(flags.split(' '));
  try {
    await expect(cli('node token default --kubeadm', other)).rejects.toThrow(message);
    expect(await kubectl('get -n kube-system secrets -o name', other)).toBe('');
  } finally {
    await other.stop();
    other.remove();
  }
});
