/** A node's load balancer controller with a real host at the other end of the relay. */
import { PassThrough } from 'node:stream';
import { expect, onTestFinished, test } from 'vitest';
import { LoadBalancers } from '../../../../src/cli/container-node/load-balancers.ts';
import { Relay } from '../../../../src/cli/container-node/relay.ts';
import { serveRelay } from '../../../../src/cli/host/host-relay.ts';
import type { Client } from '../../../../src/cli/shared/client.ts';

const service = (name: string, ports: number, spec: object = {}) => ({
  metadata: { name, uid: name, namespace: 'default' },
  spec: {
    type: 'LoadBalancer',
    ports: Array.from({ length: ports }, (_, index) => ({ port: 20_000 + index, protocol: 'TCP' })),
    ...spec,
  },
});

function start() {
  const [input, output, writes] = [new PassThrough(), new PassThrough(), [] as string[]];
  const loadBalancers = { clusterUid: crypto.randomUUID(), warn() {} };
  serveRelay(output, input, { server: { host: '127.0.0.1', port: 1 }, loadBalancers });
  onTestFinished(() => void output.end());
  const json = async (_: string, path: string, body: { message?: string }) => void writes.push(body.message ?? path);
  const client = { json } as unknown as Client;
  const balancers = new LoadBalancers('gunwale-1', () => client, new Relay(input, output, () => {}));
  return async (...services: ReturnType<typeof service>[]): Promise<string> => {
    await balancers.sync(services);
    return writes.splice(0).join('\n');
  };
}

test('a Service that was refused gets its address when ports are free', async () => {
  const sync = start();
  const [one, two, three] = [service('one', 100), service('two', 100), service('three', 100)];
  const first = await sync(one, two, three);
  expect([first.includes('at most 256 ports'), first.includes('three/status')]).toEqual([true, false]);
  expect(await sync(two, three)).toContain('three/status');
});

test('an event names the fields that have no effect', async () => {
  const spec = { loadBalancerIP: '192.0.2.1', loadBalancerSourceRanges: ['192.0.2.0/24'] };
  expect(await start()(service('web', 1, spec))).toMatch(/cannot be 192.0.2.1. loadBalancerSourceRanges has no effect/);
});
