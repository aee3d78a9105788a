import { expect, test } from 'vitest';
import type { Outbound } from '../../../../src/apiserver/outbound/index.ts';
import { tenantSettingsError } from '../../../../src/apiserver/tenants/settings.ts';
import { testApp } from '../../../support/app.ts';
import { foreignAuthority, withFiles } from '../../../support/pki.ts';
import { settingsFor } from '../flags/flagged-app.ts';
import { FlaggedCluster } from './cluster.ts';

const [own, other] = [await foreignAuthority('P-384'), await foreignAuthority('P-256')];
const identity = { certificate: own.cert, key: own.key };
const at = (flags: string): string => withFiles({ both: own.key + own.cert, other: other.cert })(flags);

test('kubelets are called as the flags say', async () => {
  const calls: unknown[][] = [];
  const outbound: Outbound = async (...call) => {
    calls.push(call);
    return new Response('ok');
  };
  const flags = at(
    '--kubelet-certificate-authority=@other --kubelet-client-certificate=@both --kubelet-client-key=@both --kubelet-preferred-address-types=ExternalIP,Hostname --kubelet-port=1234 --kubelet-timeout=9s',
  );
  const { call } = await testApp([], outbound, settingsFor(flags));
  const addresses = [
    { type: 'Hostname', address: 'n' },
    { type: 'ExternalIP', address: '192.0.2.1' },
  ];
  await call('POST', '/api/v1/nodes', { metadata: { name: 'n' }, status: { addresses } });
  expect((await call('GET', '/api/v1/nodes/n/proxy/healthz')).body).toBe('ok');
  expect(calls).toMatchObject([[{ url: 'https://192.0.2.1:1234/healthz', authority: other.cert, identity }]]);
});

test('a cluster takes its own signing CA and proxy certificate, or only a duration', async () => {
  const cluster = await FlaggedCluster.create('--cluster-signing-duration=2h');
  const { ca } = (await cluster.tenant.settings())!.keys;
  const generated = { certificate: ca.cert, key: ca.key, durationSeconds: 7200 };
  expect((await cluster.tenant.config()).clusterSigning).toEqual(generated);
  await cluster.configure(
    at(
      '--cluster-signing-cert-file=@both --cluster-signing-key-file=@both --proxy-client-cert-file=@both --proxy-client-key-file=@both',
    ),
  );
  expect(await cluster.tenant.config()).toMatchObject({ clusterSigning: identity, proxyClient: identity });
});

test.each([
  ['--kubelet-client-key=@both', '--kubelet-client-certificate and --kubelet-client-key must be given together'],
  ['--proxy-client-cert-file=@other --proxy-client-key-file=@both', 'does not match the first certificate'],
  ['--cluster-signing-duration=0', 'must be a duration above 0'],
])('%s is refused', (flags, message) => {
  expect(() => settingsFor(at(flags))).toThrow(message);
});

test.each([
  ['clusterSigning: tls: failed to find any PEM data in certificate', { clusterSigning: { key: own.key } }],
  ['proxyClient: tls: private key does not match', { proxyClient: { ...identity, key: other.key } }],
  [
    'kubelet.identity: tls: failed to find any PEM data in key',
    { kubelet: { identity: { ...identity, key: 'text' } } },
  ],
])("a cluster's settings are rejected with %s", (message, settings) => {
  expect(tenantSettingsError(settings)).toContain(message);
});
