import { describe, expect, test } from 'vitest';
import { testApp } from '../../../support/app.ts';
import type { MemoryKeyspace } from '../../../support/memory-keyspace.ts';
import { store } from '../authz/support.ts';

const POD = '/api/v1/namespaces/default/pods/p';
const WEBHOOK = 'https://webhook.test/';
const UPGRADE = { connection: 'Upgrade', upgrade: 'websocket' };

const configuration = {
  apiVersion: 'admissionregistration.k8s.io/v1',
  kind: 'ValidatingWebhookConfiguration',
  metadata: { name: 'guard' },
  webhooks: [
    {
      name: 'guard.acme.io',
      clientConfig: { url: WEBHOOK },
      rules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CONNECT'], resources: ['*/*'], scope: '*' }],
      admissionReviewVersions: ['v1'],
      failurePolicy: 'Fail',
      timeoutSeconds: 10,
    },
  ],
};

/** Returns the response, and how often the backend was called. */
async function connect(path: string, allowed: boolean): Promise<{ status: number; calls: number }> {
  let calls = 0;
  const app = await testApp(['default'], async ({ url, body }) => {
    if (!url.startsWith(WEBHOOK)) {
      calls++;
      return new Response('no such container', { status: 404 });
    }
    const { request, ...review } = JSON.parse(await new Response(body).text());
    return Response.json({ ...review, response: { uid: request.uid, allowed, status: { code: 403 } } });
  });
  await store(app.keyspace as MemoryKeyspace, {
    '/registry/minions/n': {
      apiVersion: 'v1',
      kind: 'Node',
      metadata: { name: 'n' },
      status: { addresses: [{ type: 'InternalIP', address: '192.0.2.2' }] },
    },
    '/registry/pods/default/p': {
      apiVersion: 'v1',
      kind: 'Pod',
      metadata: { name: 'p', namespace: 'default' },
      spec: { nodeName: 'n', containers: [{ name: 'c' }] },
      status: { podIP: '192.0.2.3', podIPs: [{ ip: '192.0.2.3' }] },
    },
    '/registry/validatingwebhookconfigurations/guard': configuration,
  });
  const { status } = await app.call('GET', path, undefined, path.includes('proxy') ? {} : UPGRADE);
  return { status, calls };
}

describe.each([`${POD}/exec?command=id&stdout=1`, `${POD}/portforward`, `${POD}/proxy/`, '/api/v1/nodes/n/proxy/'])(
  '%s, with a webhook that another isolate has just registered',
  (path) => {
    test('reaches the backend once if the webhook allows it', async () => {
      expect(await connect(path, true)).toEqual({ status: 404, calls: 1 });
    });

    test('does not reach the backend if the webhook denies it', async () => {
      expect(await connect(path, false)).toEqual({ status: 403, calls: 0 });
    });
  },
);
