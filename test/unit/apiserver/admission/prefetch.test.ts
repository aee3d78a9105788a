import { expect, it } from 'vitest';
import { testApp } from '../../../support/app.ts';

const ZONE = { 'topology.kubernetes.io/zone': 'a' };

it.each([
  [{}, ['start', 'start', 'end', 'end'], { spec: { priority: 0 } }],
  [
    { nodeName: 'n', priorityClassName: 'high' },
    ['start', 'end'],
    { metadata: { labels: ZONE }, spec: { priority: 9 } },
  ],
  [{ nodeName: 'unregistered', priorityClassName: 'high' }, ['start', 'end'], { spec: { priority: 9 } }],
])('starts all reads for a new pod with %j before the first returns', async (spec, reads, admitted) => {
  const { call, keyspace } = await testApp();
  await call('POST', '/api/v1/namespaces/default/serviceaccounts', { metadata: { name: 'default' } });
  await call('POST', '/api/v1/nodes', { metadata: { name: 'n', labels: ZONE } });
  await call('POST', '/apis/scheduling.k8s.io/v1/priorityclasses', { metadata: { name: 'high' }, value: 9 });
  const order: string[] = [];
  const traced = <T>(read: Promise<T>): Promise<T> => {
    order.push('start');
    return read.finally(() => order.push('end'));
  };
  const [get, list] = [keyspace.get.bind(keyspace), keyspace.list.bind(keyspace)];
  keyspace.get = (...args) => traced(get(...args));
  keyspace.list = (request) => traced(list(request));
  const pod = { metadata: { name: 'p' }, spec: { ...spec, containers: [{ name: 'c', image: 'i' }] } };
  expect(await call('POST', '/api/v1/namespaces/default/pods', pod)).toMatchObject({ status: 201, body: admitted });
  expect(order).toEqual(reads);
});
