import { execFileSync } from 'node:child_process';
import { createPrivateKey, generateKeyPairSync } from 'node:crypto';
import { expect, test } from 'vitest';
import { subdomainUrl } from '../../../src/cli/shared/target.ts';
import { firstCommands, kubeconfig, localUrl } from '../../../src/local/kubeconfig/kubeconfig.ts';

test.each(['/home/a/.gunwale/kubeconfig', '/tmp/it\'s $HOME `a` "b" \\ *;&/kubeconfig', '/tmp/é/kubeconfig'])(
  'a shell reads %s back from the commands that are printed',
  (file) => {
    const [line] = firstCommands(file).split('\n');
    expect(execFileSync('sh', ['-c', `${line}; printf %s "$KUBECONFIG"`], { encoding: 'utf8' })).toBe(file);
  },
);

test.each([
  ['127.0.0.1', 'https://127.0.0.1:6443'],
  ['0.0.0.0', 'https://127.0.0.1:6443'],
  ['::', 'https://127.0.0.1:6443'],
  ['::1', 'https://[::1]:6443'],
  ['192.0.2.7', 'https://192.0.2.7:6443'],
  ['localhost', 'https://localhost:6443'],
])('clients here reach a server on %s at %s', (address, url) => {
  expect(localUrl(address, 6443)).toBe(url);
});

test('an EC client key is written as SEC1, which fabric8 reads', () => {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const key = privateKey.export({ type: 'pkcs8', format: 'pem' }).toString();
  const { users } = JSON.parse(kubeconfig('https://a', undefined, { cert: 'CERT', key }));
  const written = atob(users[0].user['client-key-data']);
  expect(written.split('\n')[0]).toBe('-----BEGIN EC PRIVATE KEY-----');
  expect(createPrivateKey(written).equals(privateKey)).toBe(true);
});

test('the address of a cluster without a path needs a host with subdomains', () => {
  expect(subdomainUrl('https://127.0.0.1:6443/clusters/system', 'a')).toBe('https://a.localhost:6443');
  expect(subdomainUrl('https://k8s.example.com/clusters/system', 'a')).toBe('https://a.k8s.example.com');
  expect(subdomainUrl('https://192.0.2.7/clusters/system', 'default')).toBe('https://192.0.2.7');
  for (const host of ['192.0.2.7', '[2001:db8::1]', 'gunwale.me.workers.dev'])
    expect(() => subdomainUrl(`https://${host}/clusters/system`, 'a')).toThrow('has no subdomains');
});
