/** Webhooks share the time of their request. */
import { expect, test } from 'vitest';
import type { Outbound } from '../../../../src/apiserver/outbound/index.ts';
import { testApp } from '../../../support/app.ts';

const MAPS = '/api/v1/namespaces/default/configmaps';
type Hook = [timeoutSeconds: number, takesMs: number, status?: number];

/** Creates a ConfigMap. Each webhook moves the server's clock, and its failures are ignored. */
async function create(query: string, mutating: Hook[], validating: Hook[]) {
  let clock = Date.now();
  const told: (string | null)[] = [];
  const outbound: Outbound = async ({ url, body }) => {
    const { pathname, searchParams } = new URL(url);
    const [takesMs = 0, status = 200] = pathname.slice(1).split('/').map(Number);
    told.push(searchParams.get('timeout'));
    clock += takesMs;
    return Response.json({ response: { uid: JSON.parse(body as string).request.uid, allowed: true } }, { status });
  };
  const { call } = await testApp(['default'], outbound, {}, { now: () => new Date(clock) });
  for (const [kind, hooks] of Object.entries({ mutating, validating })) {
    const webhooks = hooks.map(([timeoutSeconds, takesMs, status = 200], i) => ({
      name: `h${i}.test.io`,
      sideEffects: 'None',
      failurePolicy: 'Ignore',
      admissionReviewVersions: ['v1'],
      clientConfig: { url: `https://hook.test/${takesMs}/${status}` },
      rules: [{ apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'], resources: ['configmaps'] }],
      timeoutSeconds,
    }));
    const path = `/apis/admissionregistration.k8s.io/v1/${kind}webhookconfigurations`;
    await call('POST', path, { metadata: { name: 'a' }, webhooks });
  }
  const { status } = await call('POST', `${MAPS}${query}`, { metadata: { name: 'a' } });
  return { status, told, isStored: (await call('GET', `${MAPS}/a`)).status === 200 };
}

test('a webhook is told its own timeout, or what the request has left, rounded up', async () => {
  const mutating: Hook[] = [
    [20, 1100],
    [5, 1100],
    [20, 1100],
  ];
  expect(await create('?timeout=10s', mutating, [[20, 0]])).toEqual({
    status: 201,
    told: ['10s', '5s', '8s', '7s'],
    isStored: true,
  });
});

test('a write with a longer timeout has 34 s', async () => {
  expect((await create('?timeout=50s', [[30, 20_000]], [[30, 0]])).told).toEqual(['30s', '14s']);
});

test.each([200, 500])(
  'a response %i after the deadline ends the request, whatever the failure policy',
  async (code) => {
    const timedOut = { status: 504, told: ['30s'], isStored: false };
    expect(await create('?timeout=30s', [[30, 30_000, code]], [[5, 0]])).toEqual(timedOut);
    expect(await create('?timeout=30s', [], [[30, 30_000, code]])).toEqual(timedOut);
    expect(await create('?timeout=30s&dryRun=All', [], [[30, 30_000, code]])).toEqual(timedOut);
  },
);
