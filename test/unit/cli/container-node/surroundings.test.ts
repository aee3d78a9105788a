/** What a node derives from the machine around it. */
import { readlinkSync } from 'node:fs';
import { expect, test } from 'vitest';
import { nameServersOf, podRangeClash, upstreamsOf } from '../../../../src/cli/container-node/address-clashes.ts';
import { linkDevices } from '../../../../src/cli/container-node/surroundings.ts';
import { temporaryFolder } from '../../../support/temporary.ts';

test('the name servers are those that the resolver uses', () => {
  const file = '# nameserver 1.1.1.1\nsearch corp\nnameserver 10.0.0.10 # outer\r\nnameserver\tfd00::1\n';
  expect(nameServersOf(file)).toEqual(['10.0.0.10', 'fd00::1']);
});

test("queries are never forwarded to the cluster's own DNS address", () => {
  expect(upstreamsOf(['10.0.0.10', '10.0.2.3'], '10.0.0.10')).toEqual({ servers: ['10.0.2.3'] });
  expect(upstreamsOf([], '10.0.0.10')).toEqual({ servers: [] });
  expect(upstreamsOf(['10.0.0.10'], '10.0.0.10')).toEqual({
    servers: [],
    warning: expect.stringContaining('--service-cluster-ip-range'),
  });
});

test("a pod range that contains an address of the engine's network is named", () => {
  const needed = ['gunwale-1', '172.17.0.2', 'fd00::1', '192.168.65.7'];
  expect(podRangeClash(['10.244.0.0/24', 'fd00:10:244::/64', '192.168.64.0/24'], needed)).toBeUndefined();
  expect(podRangeClash(['192.168.64.0/24', '192.168.65.0/24'], needed)).toMatch(
    /^the pod range 192.168.65.0\/24 contains 192.168.65.7.*--cluster-cidr/,
  );
});

test('mapped devices get the names by which the kubelet finds Btrfs on LUKS', () => {
  const root = temporaryFolder({
    'dev/null': '',
    'dev/dm-0': '',
    'dev/dm-1': '',
    'sys/block/dm-0/dm/name': 'luks-903a\n',
  });
  for (let start = 0; start < 2; start++) linkDevices(`${root}/dev`, `${root}/sys`);
  expect(readlinkSync(`${root}/dev/mapper/luks-903a`)).toBe(`${root}/dev/dm-0`);
  expect(readlinkSync(`${root}/dev/kmsg`)).toBe(`${root}/dev/null`);
});
