import { expect, it } from 'vitest';
import { testApp } from '../support/app.ts';

it('starts all reads for a new pod before the first returns', async () => {
  const { call, keyspace } = await testApp();
  await call('POST', '/api/v1/namespaces/default/serviceaccounts', { metadata: { name: 'default' } });
  const order: string[] = [];
  const traced = <T>(read: Promise<T>): Promise<T> => {
    order.push('start');
    return read.finally(() => order.push('end'));
  };
  const [get, list] = [keyspace.get.bind(keyspace), keyspace.list.bind(keyspace)];
  keyspace.get = (...args) => traced(get(...args));
  keyspace.list = (request) => traced(list(request));
  const pod = { metadata: { name: 'p' }, spec: { containers: [{ name: 'c', image: 'i' }] } };
  expect((await call('POST', '/api/v1/namespaces/default/pods', pod)).status).toBe(201);
  expect(order).toEqual(['start', 'start', 'start', 'end', 'end', 'end']);
});
