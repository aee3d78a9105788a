import { Command } from 'commander';
import { expect, test } from 'vitest';
import type { ClusterSpec } from '../../../src/apiserver/tenants/cluster-resource.ts';
import { declareRemovalFlags, declareSpecFlags } from '../../../src/cli/cluster/spec-flags.ts';
import { clusterPath } from '../../../src/cli/shared/management.ts';
import { clusterUrl } from '../../../src/cli/shared/target.ts';

function specAfter(line: string, current: ClusterSpec = {}): ClusterSpec {
  const command = new Command().exitOverride().configureOutput({ writeErr: () => {} });
  const change = declareSpecFlags(command);
  declareRemovalFlags(command).parse(line.split(' ').filter(Boolean), { from: 'user' });
  return change(current);
}

const full = specAfter(
  '--ttl 2h --replicas 3 --locations weur,enam --storage-limit 1Gi --rate-limit 5 --allow-egress a.test,b.test ' +
    '--allow-egress c.test --snapshot-interval 1h --snapshot-retain 3 --anonymous-auth=false --event-ttl 1m',
);

test('flags become fields, and no flag changes nothing', () => {
  expect(full).toMatchObject({
    ttl: '2h',
    replicas: 3,
    locations: ['weur', 'enam'],
    limits: { storage: '1Gi', requestsPerSecond: 5 },
    egress: { allow: ['a.test', 'b.test', 'c.test'] },
    snapshots: { interval: '1h', retain: 3 },
    settings: { eventTTLSeconds: 60 },
  });
  expect([specAfter(''), specAfter('', full)]).toEqual([{}, full]);
});

test.each([
  ['--no-ttl', { ttl: undefined }],
  ['--no-allow-egress', { egress: undefined }],
  ['--no-snapshot-interval', { snapshots: undefined }],
  ['--reset-settings', { settings: undefined }],
  ['--snapshot-retain 9', { snapshots: { interval: '1h', retain: 9 } }],
  ['--watch-limit 7', { limits: { ...full.limits, watches: 7 } }],
  ['--watch-limit 7 --reset-limits', { limits: { watches: 7 } }],
  [
    '--reset-limits --controller-write-limit 9 --simulated-node-limit 0 --audit-limit 1Mi --ingress-rate-limit 7',
    {
      limits: { controllerWritesPerHour: 9, simulatedNodes: 0, auditBytesPerHour: '1Mi', ingressRequestsPerSecond: 7 },
    },
  ],
  [
    '--snapshot-storage-limit 2Gi --snapshot-rate-limit 4',
    { limits: { ...full.limits, snapshotStorage: '2Gi', snapshotsPerDay: 4 } },
  ],
  ['--kubeconfig-secret flux', { kubeconfigSecret: { namespace: 'flux' } }],
  ['--kubeconfig-secret flux/a', { kubeconfigSecret: { namespace: 'flux', name: 'a' } }],
  ['--replicas 1', { replicas: 1, locations: ['weur'] }],
  ['--no-client-certificates', { settings: { ...full.settings, edgeClientCertificates: false } }],
])('%s keeps the rest', (line, changed) => {
  expect(specAfter(line, full)).toEqual({ ...full, ...changed });
});

test.each([
  ['--rate-limit 1.5', 'whole number'],
  ['--snapshot-retain 2 --no-snapshot-interval', 'needs --snapshot-interval'],
  ['--port 1', 'only to gunwale start'],
  ['--token-auth-file missing.csv', 'cannot be read'],
  ['--requestheader-allowed-names a', 'undo --anonymous-auth'],
])('%s is refused', (line, message) => {
  expect(() => specAfter(line, full)).toThrow(message);
});

test.each(['', '..', 'a/b', 'a?x', 'Upper', 'a'.repeat(64)])('%j is not put into a path', (name) => {
  expect(() => clusterPath(name)).toThrow('is not a cluster name');
});

test.each(['', '/', '/clusters/system', '/clusters/a/'])('cluster URLs follow from a server path of %j', (path) => {
  const urls = ['default', 'b'].map((name) => clusterUrl(`https://k8s.test${path}`, name));
  expect(urls).toEqual(['https://k8s.test', 'https://k8s.test/clusters/b']);
});

test('the version is a field of the spec, which only its flags change', () => {
  const upgraded = specAfter('--kubernetes-version v1.37.3', full);
  expect(upgraded).toEqual({ ...full, version: '1.37' });
  expect(specAfter('--reset-settings --event-ttl 2m', upgraded).version).toBe('1.37');
  expect(specAfter('--emulated-version 1.36', upgraded)).toEqual({ ...full, version: '1.36' });
});

test('the kubeconfig Secret is kept, removed, or refused if it is malformed', () => {
  const current = specAfter('--kubeconfig-secret flux');
  expect([specAfter('', current), specAfter('--no-kubeconfig-secret', current)]).toEqual([current, {}]);
  for (const text of ['/a', 'a/', 'a/b/c'])
    expect(() => specAfter(`--kubeconfig-secret ${text}`)).toThrow('Expected NAMESPACE or NAMESPACE/NAME.');
});

test.each([
  ['--audit-log-mode blocking', { auditLogOptions: { mode: 'blocking' } }],
  ['--node-cidr-mask-size-ipv4 25', { nodeCIDRMaskSizeIPv4: 25 }],
  ['--oidc-issuer-url=', { authentication: { jwt: [], signingAlgorithms: [] } }],
  [
    '--oidc-issuer-url https://id.test --oidc-client-id a',
    { authentication: { jwt: [expect.anything()], signingAlgorithms: ['RS256'] } },
  ],
  ['--anonymous-auth', { authentication: { anonymous: { enabled: true, conditions: [] } } }],
])('%s sends a clone no default in place of an inherited value', (line, settings) => {
  expect(specAfter(line, { from: 'source' }).settings).toEqual({ ...settings, flags: expect.anything() });
});
