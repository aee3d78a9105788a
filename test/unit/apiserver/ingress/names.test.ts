import { expect, test } from 'vitest';
import { clusterIdIn, labelOf, tenantOfLabel } from '../../../../src/apiserver/config/ingress-names.ts';
import { isGeneratedHost, labelBelow } from '../../../../src/machinery/meta/ingress.ts';
import { JURISDICTIONS, tenantUidOf } from '../../../../src/protocol/groups/placement.ts';

const UUID = '0f8fad5b-d9cb-469f-a165-70867728950e';
const label = (uid: string, name = 'web', host = '', namespace = 'default') =>
  labelOf(uid, { metadata: { namespace, name } }, host);

test('names never change, because users keep them', () => {
  expect([
    label('default'),
    label('default', 'web', 'example.com'),
    ...[undefined, ...JURISDICTIONS].map((each) => label(tenantUidOf(UUID, each))),
  ]).toMatchInlineSnapshot(`
    [
      "web-yzqk8rt6zhl2-default",
      "web-yzqk6lkve986-default",
      "web-9cr50iu6idq5-0x5yg3bfyq19tlvkx2lvgf8jy",
      "web-nsgdnx7v3mjm-0x5yg3bfyqdkrj3q1pjoj9kwe",
      "web-io4lyf7urm2e-0x5yg3bfyqpvpgbv6chhm3x8u",
      "web-v25cau7n775k-0x5yg3bfyr26ndk0azfaoy9la",
      "web-atcv0evc6wyy-0x5yg3bfyrehlas5fmd3rslxq",
    ]
  `);
});

test('a label leads back to its cluster', () => {
  const uuids = [UUID, '00000000-0000-4000-8000-000000000000', 'ffffffff-ffff-4fff-bfff-ffffffffffff'];
  for (const uid of uuids.flatMap((uuid) => [undefined, ...JURISDICTIONS].map((each) => tenantUidOf(uuid, each))))
    expect(tenantOfLabel(label(uid))).toBe(uid);
  expect([clusterIdIn(label('default')), tenantOfLabel(label('default'))]).toEqual(['default', undefined]);
});

test.each(['', 'www', 'a.b', `a-${'0'.repeat(12)}-${'z'.repeat(25)}`, `${label(tenantUidOf(UUID))}.x`])(
  '%j names no cluster',
  (text) => expect(tenantOfLabel(text)).toBeUndefined(),
);

test('any name of an Ingress gives one valid label of its own', () => {
  const long = 'a'.repeat(23);
  const names = ['a.b', 'a-b', 'xn--a', `${long}-x`, `${long}.y`, 'a'.repeat(253)];
  const labels = [...names.map((name) => label(tenantUidOf(UUID), name)), label(tenantUidOf(UUID), 'a.b', '', 'other')];
  expect(new Set(labels).size).toBe(labels.length);
  for (const each of labels) {
    expect(each).toMatch(/^(?!.*--)[a-z0-9][a-z0-9-]{1,61}[a-z0-9]$/);
    expect(isGeneratedHost(new URL(`https://${each}.example.net`).host)).toBe(true);
  }
});

test.each([
  ['A.Example.NET.:443', 'a'],
  ['a.b.example.net', 'a.b'],
  ['example.net', undefined],
  ['notexample.net', undefined],
  ['a.example.net.evil.com', undefined],
])('below the domain, %s has the label %s', (host, expected) => {
  expect(labelBelow(host, 'example.net:6443')).toBe(expected);
});
