/** Probes the same pods on a real kubelet and on a strict simulated node. Without a recording, it makes one for the unit tests. */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Api, pause } from '../e2e/api.ts';
import { RELEASE } from '../reference/release.ts';
import { BUSYBOX } from './images.ts';
import type { Driver } from './kubelet/lifecycle.ts';
import { alignedWith, probeCases, runProbes, type Timelines } from './kubelet/probes.ts';
import { eventually } from './run.ts';
import { startTestbed, type Testbed } from './testbed.ts';

const RECORDING = `${import.meta.dirname}/kubelet/testdata/probes.json`;
/** A kubelet that is younger than a probe's period delays that probe at random. */
const WARM_UP_MS = 10_000;
let testbed: Testbed;
let [real, simulated, recorded]: Timelines[] = [];

async function runOn(namespace: string, nodeName: string): Promise<Timelines> {
  const api = new Api(testbed.server.kubeconfig);
  const send: Driver['send'] = async (method, path, body) => {
    const { code, json } = await api.send(method, path, { body, type: 'application/json' });
    expect(code, json.message).toBeLessThan(300);
    return json;
  };
  await send('POST', '/api/v1/namespaces', { metadata: { name: namespace } });
  await eventually('the service account', () => send('GET', `/api/v1/namespaces/${namespace}/serviceaccounts/default`));
  return runProbes({ send, wait: pause, now: Date.now }, { namespace, nodeName, image: BUSYBOX });
}

beforeAll(async () => {
  testbed = await startTestbed({ server: 'local', kubelet: RELEASE, flags: ['--strict-simulation'] });
  const metadata = { name: 'twin', labels: { 'gunwale.dev/simulated': 'true' } };
  await testbed.kubectl(['create', '-f', '-'], JSON.stringify({ apiVersion: 'v1', kind: 'Node', metadata }));
  await testbed.kubectl(['wait', '--for=condition=Ready', 'node/twin']);
  await pause(WARM_UP_MS);
  [real, simulated] = await Promise.all([runOn('on-real', 'node-1'), runOn('on-twin', 'twin')]);
  if (!existsSync(RECORDING)) writeFileSync(RECORDING, `${JSON.stringify(real, null, 2)}\n`);
  recorded = JSON.parse(readFileSync(RECORDING, 'utf8'));
});
afterAll(() => testbed?.[Symbol.asyncDispose]());

test.each(Object.keys(probeCases('')))('%s', (name) => {
  const expected = recorded![name]!;
  expect(alignedWith(expected, real![name]!), 'the real kubelet').toEqual(expected);
  expect(alignedWith(expected, simulated![name]!), 'the simulated one').toEqual(expected);
});
