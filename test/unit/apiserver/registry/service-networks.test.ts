import { describe, expect, test } from 'vitest';
import { candidates, parseRange } from '../../../../src/apiserver/registry/services/ranges.ts';
import { tenantSettingsError } from '../../../../src/apiserver/tenants/settings.ts';
import { networkFlags, serverAddresses } from '../../../../src/local/flags/network.ts';
import { noticesOf } from '../../../../src/local/flags/parse.ts';
import { testApp } from '../../../support/app.ts';
import { viewOf } from '../../../support/view.ts';

const SERVICES = '/api/v1/namespaces/default/services';
const NETWORKING = '/apis/networking.k8s.io/v1';
const MERGE = { 'content-type': 'application/merge-patch+json' };
const [V4, V6] = ['10.0.0.0/24', 'fd00:10::/112'];
const DUAL = `${V4},${V6}`;

async function cluster(serviceClusterIPRange: string, settings = {}, deps = {}) {
  const { call, keyspace } = await testApp(['default'], undefined, { serviceClusterIPRange, ...settings }, deps);
  return {
    call,
    keyspace,
    create: async (name: string, spec = {}, query = '') =>
      (await call('POST', SERVICES + query, { metadata: { name }, spec: { ports: [{ port: 80 }], ...spec } })).body,
    patch: async (name: string, spec: object) => (await call('PATCH', `${SERVICES}/${name}`, { spec }, MERGE)).body,
    addRange: (name: string, cidr: string) =>
      call('POST', `${NETWORKING}/servicecidrs`, { metadata: { name }, spec: { cidrs: [cidr] } }),
    allocated: async () =>
      (await call('GET', `${NETWORKING}/ipaddresses`)).body.items.map(
        ({ metadata }: { metadata: { name: string } }) => metadata.name,
      ),
  };
}

describe('IP families', () => {
  test.each([
    [DUAL, {}, ['IPv4']],
    [DUAL, { ipFamilies: ['IPv6'] }, ['IPv6']],
    [DUAL, { ipFamilyPolicy: 'RequireDualStack' }, ['IPv4', 'IPv6']],
    [DUAL, { ipFamilyPolicy: 'PreferDualStack', clusterIP: 'fd00:10::9' }, ['IPv6', 'IPv4']],
    [`${V6},${V4}`, { ipFamilyPolicy: 'PreferDualStack' }, ['IPv6', 'IPv4']],
    [V6, { ipFamilyPolicy: 'PreferDualStack' }, ['IPv6']],
  ])('%s with %j gives %j', async (ranges, given, families) => {
    const { create, allocated } = await cluster(ranges);
    const { spec } = await create('a', given);
    expect(spec.ipFamilies).toEqual(families);
    expect(spec.clusterIPs).toEqual(
      families.map((one) => expect.stringMatching(one === 'IPv4' ? /^10\.0\.0\./ : /^fd00:10::/)),
    );
    expect(await allocated()).toEqual(spec.clusterIPs.toSorted());
  });

  test('the second address follows the policy', async () => {
    const { create, patch, allocated } = await cluster(DUAL);
    const { clusterIP } = (await create('a')).spec;
    const { clusterIPs } = (await patch('a', { ipFamilyPolicy: 'RequireDualStack' })).spec;
    expect([clusterIPs.length, await allocated()]).toEqual([2, clusterIPs]);
    expect((await patch('a', { clusterIPs: [clusterIP] })).message).toContain("must be 'SingleStack' to release");
    await patch('a', { ipFamilyPolicy: 'SingleStack' });
    expect(await allocated()).toEqual([clusterIP]);
  });

  test('a Service that preferred two families keeps one when the cluster gains the other', async () => {
    const single = await cluster(V4);
    await single.create('a', { ipFamilyPolicy: 'PreferDualStack' });
    const { patch } = await cluster(DUAL, {}, { keyspace: () => viewOf(single.keyspace) });
    expect((await patch('a', { selector: { a: 'b' } })).spec.ipFamilies).toEqual(['IPv4']);
    expect((await patch('a', { ipFamilies: ['IPv4', 'IPv6'] })).spec.clusterIPs).toHaveLength(2);
  });

  test('two spellings are one address', async () => {
    const { create, call, allocated } = await cluster(V6);
    await create('a', { clusterIP: 'FD00:10:0::9' });
    expect((await create('b', { clusterIP: 'fd00:10::9' })).message).toContain('already allocated');
    await call('DELETE', `${SERVICES}/a`);
    expect(await allocated()).toEqual([]);
  });
});

describe('allocation', () => {
  test('follows the stored ServiceCIDR, not the setting', async () => {
    const { create, addRange } = await cluster('10.52.0.0/16');
    await addRange('kubernetes', V4);
    expect((await create('a')).spec.clusterIP).toMatch(/^10\.0\.0\./);
    expect((await create('b', {}, '?dryRun=All')).spec.clusterIP).toBe('10.0.0.0');
    expect((await create('c', { clusterIP: '10.52.0.9' })).message).toContain('does not match the current range');
  });

  test('passes over ServiceCIDRs that are not ready or have no usable address', async () => {
    const { create, addRange, call } = await cluster(V4);
    await addRange('kubernetes', V4);
    await addRange('empty', '10.1.0.0/31');
    const status = { conditions: [{ type: 'Ready', status: 'False' }] };
    await call('PATCH', `${NETWORKING}/servicecidrs/kubernetes/status`, { status }, MERGE);
    expect((await create('a')).message).toContain('range is full');
  });

  test('leaves the lowest addresses for last', () => {
    const hosts = [...candidates(parseRange(V4))].map((address) => Number(address.split('.')[3]));
    expect([hosts.length, Math.max(...hosts.slice(-16))]).toEqual([254, 16]);
  });

  test('uses the node port range, its lowest ports last', async () => {
    const { create } = await cluster(V4, { serviceNodePortRange: '8000+16' });
    const type = 'NodePort';
    expect((await create('a', { type })).spec.ports[0].nodePort).toBe(8016);
    const ports = Array.from({ length: 16 }, (_, i) => ({ name: `p${i}`, port: i + 1 }));
    expect((await create('b', { type, ports })).kind).toBe('Service');
    expect((await create('c', { type })).message).toContain('failed to allocate a nodePort: range is full');
    expect((await create('c', { type, ports: [{ port: 1, nodePort: 30000 }] })).message).toContain(
      'valid ports is 8000-8016',
    );
  });
});

describe('settings', () => {
  const flags = Object.assign({}, ...networkFlags.map((group) => group.flags));
  const parse = (given: Record<string, string>) => ({
    given,
    values: Object.fromEntries(Object.entries(given).map(([name, text]) => [name, flags[name].type.read(text)])),
  });
  const settingsOf = (given: Record<string, string>) =>
    Object.assign({}, ...networkFlags.map((group) => group.settings?.(parse(given))));
  const RANGE = ['service-cluster-ip-range', 'serviceClusterIPRange'] as const;
  const PORTS = ['service-node-port-range', 'serviceNodePortRange'] as const;

  test.each([
    [...RANGE, '010.0.0.7/24,FD00:10:0::5/112', DUAL],
    [...RANGE, '', V4],
    [...PORTS, ' 80 ', '80-80'],
    [...PORTS, '', '30000-32767'],
    ['advertise-address', 'advertiseAddress', '2001:DB8:0::1', '2001:db8::1'],
    ['advertise-address', 'advertiseAddress', '0.0.0.0', '127.0.0.1'],
  ])('--%s sets %s from %j', (flag, field, text, value) => {
    expect(settingsOf({ [flag]: text })[field]).toBe(value);
  });

  test.each([
    [...RANGE, `${V4}, ${V6}`, 'not a valid CIDR'],
    [...RANGE, `${V4},10.1.0.0/24`, 'different IP family'],
    [...RANGE, `${DUAL},${V4}`, 'more than two'],
    [...RANGE, 'fd00::/126', 'too small'],
    [...RANGE, 'fd00::/48', 'too large'],
    [...PORTS, '2-1', 'less than start port'],
    [...PORTS, '65535+1', 'greater than 65535'],
    [...PORTS, '1-2+3', 'unable to parse'],
    ['kubernetes-service-node-port', 'kubernetesServiceNodePort', 443, "30000-32767 doesn't contain 443"],
  ])('--%s and %s reject %j', (flag, field, value, error) => {
    expect(() => settingsOf({ [flag]: String(value) })).toThrow(error);
    expect(tenantSettingsError({ [field]: value })).toContain(error);
  });

  test('an advertised address of the other family draws a notice, unless it is not published', () => {
    const given = { 'service-cluster-ip-range': V6, 'advertise-address': '192.0.2.1' };
    expect(noticesOf(parse(given))).toEqual([expect.stringContaining('same IP family')]);
    expect(noticesOf(parse({ ...given, 'endpoint-reconciler-type': 'none' }))).toEqual([]);
    expect(settingsOf(given).advertiseAddress).toBe('192.0.2.1');
    expect(serverAddresses(parse(given))).toEqual(['fd00:10::1', '192.0.2.1']);
  });
});
