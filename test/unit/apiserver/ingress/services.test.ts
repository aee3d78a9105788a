import { expect, test } from 'vitest';
import { portsOf } from '../../../../src/apiserver/ingress/services.ts';
import type { KubeObject } from '../../../../src/machinery/api/object.ts';

const ports = [
  { name: 'dns', port: 80, protocol: 'UDP' },
  { name: 'web', port: 80, protocol: 'TCP' },
  { name: 'secure', port: 443, protocol: 'TCP', appProtocol: 'https' },
];
const service = { metadata: { namespace: 'shop', name: 'web' }, spec: { ports } } as KubeObject;

const slice = (addressType: string, address: string, namespace = 'shop') =>
  ({
    metadata: {},
    addressType,
    ports: ports.map(({ name }, i) => ({ name, port: 8000 + i })),
    endpoints: [{ addresses: [address], targetRef: { kind: 'Pod', namespace, name: `in-${namespace}` } }],
  }) as KubeObject;

test.each([
  ['10.0.0.0/16,fd00::/112', '10.1.0.1'],
  ['fd00::/112,10.0.0.0/16', 'fd01::1'],
])('with the Service ranges %s, a pod of the namespace counts once for each TCP port, as %s', (range, address) => {
  const slices = [slice('IPv6', 'fd01::1'), slice('IPv4', '10.1.0.1'), slice('IPv4', '10.1.0.2', 'other')];
  expect(portsOf(service, slices, range)).toMatchObject([
    { name: 'web', number: 80, endpoints: [{ address, port: 8001, scheme: 'http', pod: 'in-shop' }] },
    { name: 'secure', number: 443, endpoints: [{ address, port: 8002, scheme: 'https', pod: 'in-shop' }] },
  ]);
});
