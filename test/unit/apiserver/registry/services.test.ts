import { describe, expect, it } from 'vitest';
import { normalizeAddress } from '../../../../src/apiserver/config/fields/network.ts';
import { candidates, isUsable, parseRange } from '../../../../src/apiserver/registry/services/ranges.ts';
import { testApp } from '../../../support/app.ts';

const path = '/api/v1/namespaces/default/services';
const service = (name: string, spec = {}) => ({
  apiVersion: 'v1',
  kind: 'Service',
  metadata: { name },
  spec: { ports: [{ port: 80 }], ...spec },
});

describe('ranges', () => {
  it.each(['10.0.0.1', 'fd00::1', '2001:db8::ff00:42:8329', '::1', '1:2:3:4:5:6:7:8'])(
    '%s is read and written',
    (text) => {
      expect(normalizeAddress(text)).toBe(text);
    },
  );

  it('every usable address is a candidate once', () => {
    const range = parseRange('10.0.0.0/28');
    const all = [...candidates(range)];
    expect(new Set(all).size).toBe(14);
    expect(all.every((value) => isUsable(range, value))).toBe(true);
  });
});

describe('services', () => {
  it('get addresses of other ranges by name, and when their own is full', async () => {
    const { call } = await testApp(['default'], undefined, { serviceClusterIPRange: '10.0.0.0/30' });
    const ranges = '/apis/networking.k8s.io/v1/servicecidrs';
    const ask = async (name: string, spec = {}) => (await call('POST', path, service(name, spec))).status;
    expect(await ask('early', { clusterIP: '10.1.0.5' })).toBe(422);
    await call('POST', ranges, { metadata: { name: 'more' }, spec: { cidrs: ['10.1.0.0/29'] } });
    expect(await ask('named', { clusterIP: '10.1.0.5' })).toBe(201);
    for (let i = 0; i < 7; i++) expect(await ask(`any-${i}`)).toBe(201);
    expect(await ask('one-more')).toBe(500);
  });

  it('get an address that is theirs until they go', async () => {
    const { call } = await testApp();
    const created = await call('POST', path, service('a'));
    const { clusterIP, clusterIPs, ipFamilies } = created.body.spec;
    expect([clusterIPs, ipFamilies]).toEqual([[clusterIP], ['IPv4']]);
    const address = await call('GET', `/apis/networking.k8s.io/v1/ipaddresses/${clusterIP}`);
    expect(address.body.spec.parentRef).toEqual({ resource: 'services', namespace: 'default', name: 'a' });
    const taken = await call('POST', path, service('b', { clusterIP }));
    expect([taken.status, taken.body.details.causes[0].message]).toEqual([
      422,
      `Invalid value: ["${clusterIP}"]: failed to allocate IP ${clusterIP}: provided IP is already allocated`,
    ]);
    await call('DELETE', `${path}/a`);
    expect((await call('POST', path, service('b', { clusterIP }))).status).toBe(201);
  });

  it('whose address or port someone has are told so before anything else is looked at', async () => {
    const { call } = await testApp();
    const taken = { type: 'NodePort', clusterIP: '10.0.0.77', ports: [{ port: 80, nodePort: 30080 }] };
    expect((await call('POST', path, service('a', taken))).status).toBe(201);
    const fieldOf = async (spec: object, name = 'a') =>
      (await call('POST', path, service(name, spec))).body.details.causes?.[0].field;
    expect(await fieldOf(taken)).toBe('spec.clusterIPs');
    expect(await fieldOf({ clusterIP: '10.0.0.77', ports: [{ port: 0 }] }, 'Bad_')).toBe('spec.clusterIPs');
    expect(await fieldOf({ type: 'NodePort', ports: [{ port: 80, nodePort: 30080 }] })).toBe('spec.ports[0].nodePort');
    expect((await call('POST', path, service('a'))).status).toBe(409);
  });

  it('without a name that an address can tell are refused for that first, but not in a dry run', async () => {
    const { call } = await testApp();
    const said = async (name: string, spec = {}, query = '') => {
      const { details } = (await call('POST', path + query, service(name, spec))).body;
      return `${details.causes[0].field}: ${details.causes[0].message}`.replace(/"10\.0\.0\.\d+" is/, 'IP is');
    };
    const address = 'IPAddress.networking.k8s.io IP is invalid: spec.parentRef.name';
    const any = 'spec.clusterIPs: Invalid value: [""]: failed to allocate IP';
    expect(await said('')).toBe(`${any}: ${address}: Required value`);
    expect(await said('x/y')).toBe(`${any}: ${address}: Invalid value: "x/y": may not contain '/'`);
    expect(await said('..')).toBe(`${any}: ${address}: Invalid value: "..": may not be '..'`);
    expect(await said('', { clusterIP: '10.0.0.77' })).toContain(`failed to allocate IP 10.0.0.77: ${address}`);
    expect(await said('', { clusterIP: 'None' })).toMatch(/^metadata.name: /);
    expect(await said('', {}, '?dryRun=All')).toMatch(/^metadata.name: /);
  });

  it('created side by side get different addresses and ports', async () => {
    const { call } = await testApp();
    const made = await Promise.all(
      Array.from({ length: 30 }, (_, i) => call('POST', path, service(`s${i}`, { type: 'NodePort' }))),
    );
    expect(made.map(({ status }) => status)).toEqual(Array(30).fill(201));
    expect(new Set(made.map(({ body }) => body.spec.clusterIP)).size).toBe(30);
    expect(new Set(made.map(({ body }) => body.spec.ports[0].nodePort)).size).toBe(30);
  });

  it('share a small range: each free address is given once, and dry runs take none', async () => {
    const { call } = await testApp(['default'], undefined, { serviceClusterIPRange: '10.9.0.0/28' });
    const createAll = (count: number, query = '') =>
      Promise.all(Array.from({ length: count }, (_, i) => call('POST', `${path}${query}`, service(`s${i}`))));
    const dry = await createAll(20, '?dryRun=All');
    expect(dry.map(({ status }) => status)).toEqual(Array(20).fill(201));
    const made = await createAll(200);
    const got = made.filter(({ status }) => status === 201).map(({ body }) => body.spec.clusterIP as string);
    const free = Array.from({ length: 14 }, (_, i) => `10.9.0.${i + 1}`);
    expect(got.sort()).toEqual(free.sort());
    const refused = made.filter(({ status }) => status !== 201).map(({ status, body }) => `${status} ${body.message}`);
    expect(refused).toHaveLength(186);
    const full = /^500 Internal error occurred: failed to allocate a serviceIP for Service "s\d+": range is full$/;
    expect(refused.filter((answer) => !full.test(answer))).toEqual([]);
  });

  it('keep what they were given when an update leaves it out', async () => {
    const { call } = await testApp();
    const { spec } = (await call('POST', path, service('a', { type: 'NodePort' }))).body;
    const put = await call('PUT', `${path}/a`, service('a', { type: 'NodePort' }));
    expect(put.body.spec).toEqual(spec);
    const plain = await call('PUT', `${path}/a`, service('a'));
    expect([plain.body.spec.clusterIP, plain.body.spec.ports[0].nodePort]).toEqual([spec.clusterIP, undefined]);
    const port = spec.ports[0].nodePort;
    const again = await call('POST', path, service('b', { type: 'NodePort', ports: [{ port: 80, nodePort: port }] }));
    expect(again.status).toBe(201);
  });

  it('without an address have none', async () => {
    const { call } = await testApp();
    const headless = await call('POST', path, service('h', { clusterIP: 'None', selector: { a: 'b' } }));
    expect(headless.body.spec.clusterIPs).toEqual(['None']);
    const external = await call('POST', path, service('e', { type: 'ExternalName', externalName: 'example.com' }));
    expect(external.body.spec.clusterIP).toBeUndefined();
  });
});
