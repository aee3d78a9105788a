import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { LOG_BATCHING } from '../../../src/apiserver/audit/sink.ts';
import { KUBELET_ADDRESS_TYPES, KUBELET_PORT } from '../../../src/apiserver/config/fields/keys.ts';
import type { Config } from '../../../src/apiserver/config/index.ts';
import { DEFAULT_TENANT, generateSettings, type StoredSettings } from '../../../src/apiserver/tenants/settings.ts';
import type { TenantRef } from '../../../src/apiserver/tenants/tenant.ts';
import { deploySettings } from '../../../src/cli/deploy/settings.ts';
import { settingsSourceOf } from '../../../src/deployment/environment.ts';
import { workerConfig } from '../../../src/local/cluster.ts';
import { parseOptions } from '../../../src/local/options.ts';
import { type ClusterKeys, clusterKeys } from '../../../src/local/pki/certificates.ts';
import { deployWarnings, settingsWithDefaults } from '../../../src/local/settings.ts';
import { MemoryDeployment } from '../../support/memory-deployment.ts';

describe('the same flags under start and deploy', () => {
  const folder = mkdtempSync(join(tmpdir(), 'gunwale-settings-'));
  const placement: TenantRef['placement'] = { replicas: 1, locations: ['wnam'] };
  const ref: TenantRef = { name: 'default', uid: DEFAULT_TENANT, placement, members: [1] };
  let keys: ClusterKeys;
  let record: StoredSettings;

  beforeAll(async () => {
    keys = await clusterKeys(join(folder, 'pki'), ['localhost']);
    record = await generateSettings(placement, 'ES256');
  });
  afterAll(() => rmSync(folder, { recursive: true }));

  function file(name: string, text: string): string {
    writeFileSync(join(folder, name), text);
    return join(folder, name);
  }

  /** Leaves out what docs/configuration.md lists as different. */
  function comparable(config: Config): object {
    const { serverCA: _ca, securePort: _port, edgeClientCertificates: _edge, flags: _flags, ...rest } = config;
    const same = {
      ...rest,
      // These get their defaults where they are used.
      auditLogOptions: { mode: 'batch', ...LOG_BATCHING, ...config.auditLogOptions },
      kubelet: { addressTypes: KUBELET_ADDRESS_TYPES, port: KUBELET_PORT, ...config.kubelet },
      serviceAccountSigningKey: config.serviceAccountSigningKey ?? null,
      serviceAccountKeys: config.serviceAccountKeys.length,
      staticTokens: config.staticTokens.split('\n').filter((line) => line && !line.startsWith(record.adminToken)),
      auditLog: config.auditPolicy !== '' && config.auditLog,
    };
    return JSON.parse(JSON.stringify(same).replace(/-----BEGIN[^"]*/g, 'PEM'));
  }

  test.each([
    ['no flag', ''],
    ['requests', '--request-timeout=30s --max-requests-inflight=7 --cors-allowed-origins=^https://a$ --event-ttl=2h'],
    ['access', `--anonymous-auth=false --authorization-mode=RBAC --token-auth-file=${file('tokens', 't,u,1\n')}`],
    ['OpenID', '--oidc-issuer-url=https://issuer.example --oidc-client-id=c --service-account-issuer=https://own'],
    ['admission', '--enable-admission-plugins=AlwaysPullImages --allow-privileged=false'],
    ['Services', '--service-cluster-ip-range=10.96.0.0/16 --advertise-address=192.0.2.1 --service-node-port-range=1-9'],
    ['loops', '--control-loops=none --cluster-signing-duration=1h --quota-backend-bytes=1Gi'],
    ['workloads', '--simulated-nodes=2 --runtime-config=batch/v1=false'],
    [
      'auditing',
      `--audit-policy-file=${file('policy', '{"apiVersion":"audit.k8s.io/v1","kind":"Policy","rules":[{"level":"Metadata"}]}')}`,
    ],
  ])('give the same configuration: %s', (_, line) => {
    const options = parseOptions(line.split(' '));
    const text = workerConfig(options, { uid: ref.uid, name: ref.name, replicas: ref.members }, keys);
    const settings = deploySettings({ cluster: options, clientCertificates: undefined, serverCaFile: undefined }, {});
    const started = settingsSourceOf(text).of(ref.uid).load(ref, undefined);
    const deployed = settingsSourceOf(undefined)
      .of(ref.uid)
      .load(ref, { ...record, settings });
    expect(comparable(deployed)).toEqual(comparable(started));
    expect(deployWarnings(settingsWithDefaults(options))).toEqual([]);
  });

  test.each([
    ['--quota-backend-bytes=9Gi', 'at most 8 GiB'],
    [`--token-auth-file=${file('many', `${'t'.repeat(1 << 20)},u,1\n`)}`, 'exceed'],
  ])('start warns of what only a deployment refuses (%#)', (flag, reason) => {
    expect(deployWarnings(settingsWithDefaults(parseOptions([flag])))).toEqual([expect.stringContaining(reason)]);
  });
});

test.each([
  [{ local: true }, 1],
  [{ together: true }, 0],
])('the first isolate of a tenant with %j requests %i resyncs', async (fields, expected) => {
  const tenant = { uid: 'own', name: 'default', replicas: [1], ...fields };
  const env = { GUNWALE_CONFIG: JSON.stringify({ tenant }) };
  const first = new MemoryDeployment(env);
  expect((await first.fetch(new Request('https://test/version'))).status).toBe(200);
  await new Promise(setImmediate);
  const propose = vi.spyOn(first.storage.shards.get('own')!, 'propose');
  await new MemoryDeployment(env, first.storage).defaultRuntime.server();
  await new Promise(setImmediate);
  expect(propose).toHaveBeenCalledTimes(expected);
});

test('a failed request for a resync is repeated once, after a pause', async () => {
  const env = {
    GUNWALE_CONFIG: JSON.stringify({ tenant: { uid: 'own', name: 'default', replicas: [1], local: true } }),
  };
  const first = new MemoryDeployment(env);
  expect((await first.fetch(new Request('https://test/version'))).status).toBe(200);
  await Promise.all(first.background);
  const logged = vi.spyOn(console, 'error').mockImplementation(() => undefined);
  const now = vi.spyOn(Date, 'now').mockReturnValue(Date.now());
  onTestFinished(() => void vi.restoreAllMocks());
  const propose = vi.spyOn(first.storage.shards.get('own')!, 'propose').mockRejectedValueOnce(new Error('no leader'));
  const second = new MemoryDeployment(env, first.storage);
  const proposals = [];
  for (const pause of [0, 1000, 5000, 60_000]) {
    now.mockReturnValue(Date.now() + pause);
    await second.defaultRuntime.server();
    await Promise.all(second.background);
    proposals.push(propose.mock.calls.length);
  }
  expect(proposals).toEqual([1, 1, 2, 2]);
  expect(logged).toHaveBeenCalledOnce();
});
