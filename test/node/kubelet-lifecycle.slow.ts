/** Ends, restarts, resizes and deletes the same pods on a real kubelet and on a simulated node. `--update` records the real outcomes for the unit tests. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Api, pause } from '../e2e/api.ts';
import { RELEASE } from '../reference/release.ts';
import { BUSYBOX } from './images.ts';
import { type Driver, type Outcomes, runLifecycles } from './kubelet/lifecycle.ts';
import { lifecycleCases } from './kubelet/lifecycle-cases.ts';
import { eventually } from './run.ts';
import { startTestbed, type Testbed } from './testbed.ts';

let testbed: Testbed;
let outcomes: Outcomes[];

async function runOn(namespace: string, nodeName: string): Promise<Outcomes> {
  const api = new Api(testbed.server.kubeconfig);
  const send: Driver['send'] = async (method, path, body) => {
    const type = method === 'PATCH' ? 'application/strategic-merge-patch+json' : 'application/json';
    const { code, json } = await api.send(method, path, { body, type });
    expect(code, json.message).toBeLessThan(300);
    return json;
  };
  await send('POST', '/api/v1/namespaces', { metadata: { name: namespace } });
  await eventually('the service account', () => send('GET', `/api/v1/namespaces/${namespace}/serviceaccounts/default`));
  return runLifecycles({ send, wait: pause }, { namespace, nodeName, image: BUSYBOX });
}

beforeAll(async () => {
  testbed = await startTestbed({ server: 'local', kubelet: RELEASE });
  const metadata = { name: 'twin', labels: { 'gunwale.dev/simulated': 'true' } };
  await testbed.kubectl(['create', '-f', '-'], JSON.stringify({ apiVersion: 'v1', kind: 'Node', metadata }));
  await testbed.kubectl(['wait', '--for=condition=Ready', 'node/twin']);
  outcomes = await Promise.all([runOn('on-real', 'node-1'), runOn('on-twin', 'twin')]);
});
afterAll(() => testbed?.[Symbol.asyncDispose]());

test('the recording is what the kubelet reports', async () => {
  await expect(`${JSON.stringify(outcomes[0], null, 2)}\n`).toMatchFileSnapshot('kubelet/testdata/lifecycles.json');
});

test.each(Object.keys(lifecycleCases('', 0)))('%s', (name) => {
  expect(outcomes[1]![name]).toEqual(outcomes[0]![name]);
});
