import { once } from 'node:events';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { authority } from '../support/authority.ts';
import { releaseFolder } from '../support/release.ts';
import { buildBundle } from './rig/bundle.ts';
import { type Rig, startRig } from './rig/rig.ts';

const SECRETS = '/api/v1/namespaces/default/secrets';

describe('a cluster on the rig', () => {
  let rig: Rig;
  beforeAll(async () => {
    rig = await startRig({ rtt: 20 });
  });
  afterAll(() => rig?.stop());

  test('stores a value larger than a row, and serves it after a restart', async () => {
    const collection = '/api/v1/namespaces/default/configmaps';
    // Each character is stored as an escape of six bytes.
    const data = { text: '\x01'.repeat(350_000) };
    await rig.json(collection, { region: 'weur', body: { metadata: { name: 'large' }, data } });
    await rig.restart();
    const stored = await rig.json<{ data: typeof data }>(`${collection}/large`, { region: 'enam' });
    expect(stored.data.text.length).toBe(data.text.length);
  });

  test('calls a webhook with a private CA through the egress service', async () => {
    const ca = await authority('webhook');
    const server = createServer(await ca.issue(['127.0.0.1']), async (incoming, outgoing) => {
      const { request, ...review } = (await json(incoming)) as { request: { uid: string; name: string } };
      const response = { uid: request.uid, allowed: false, status: { message: `saw ${request.name}` } };
      outgoing.setHeader('content-type', 'application/json').end(JSON.stringify({ ...review, response }));
    });
    onTestFinished(() => void server.close());
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const webhook = {
      name: 'deny.example.com',
      clientConfig: {
        url: `https://127.0.0.1:${(server.address() as AddressInfo).port}`,
        caBundle: btoa(ca.certificate),
      },
      rules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['secrets'] }],
      sideEffects: 'None',
      admissionReviewVersions: ['v1'],
    };
    const body = { metadata: { name: 'deny' }, webhooks: [webhook] };
    await rig.json('/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations', { body });
    await expect(rig.json(SECRETS, { body: { metadata: { name: 'mine' } } })).rejects.toThrow('saw mine');
  });
});

test('the first release accumulates call depth when its leader and control loops call each other', async () => {
  const versions = { released: await buildBundle(releaseFolder()) };
  const rig = await startRig({ versions, legacyConfig: true, isolates: 1 });
  onTestFinished(() => rig.stop());
  await rig.resetCounts();
  // The patches keep the Worker's connection open, while the control loops dial again for each namespace.
  for (let i = 0; i < 400 && (await rig.usage()).maxDepth <= 8; i++) {
    if (i % 10 === 0) await rig.fetch('/api/v1/namespaces', { body: { metadata: { name: `n${i}` } } });
    await rig.fetch('/api/v1/namespaces/default', { method: 'PATCH', body: { metadata: { labels: { i: `${i}` } } } });
    await sleep(200);
  }
  expect((await rig.usage()).maxDepth).toBeGreaterThan(8);
});
