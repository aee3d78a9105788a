import { describe, expect, it } from 'vitest';
import type { OutboundRequest } from '../../../../src/apiserver/outbound/index.ts';
import { testApp } from '../../../support/app.ts';

const PODS = '/api/v1/namespaces/default/pods';
const pod = (image: string, annotations: object = {}) => ({
  metadata: { name: 'p', annotations },
  spec: { containers: [{ name: 'c', image }], initContainers: [{ name: 'i', image: 'init' }] },
});

async function cluster(answer: (review: { spec: { containers: object[] } }) => Response, settings: object = {}) {
  const asked: OutboundRequest[] = [];
  const outbound = async (request: OutboundRequest) => {
    asked.push(request);
    return answer(JSON.parse(request.body as string));
  };
  const app = await testApp(['default'], outbound, {
    admissionPlugins: { enable: ['ImagePolicyWebhook'] },
    admission: {
      ImagePolicyWebhook: {
        connection: { server: 'https://images.example/', authorization: 'Bearer x' },
        retryMilliseconds: 1,
        ...settings,
      },
    },
  });
  await app.call('POST', '/api/v1/namespaces/default/serviceaccounts', { metadata: { name: 'default' } });
  const make = (image: string, annotations?: object) => app.call('POST', `${PODS}?dryRun=All`, pod(image, annotations));
  return { make, asked };
}

const review = (status: object) => (asked: object) => Response.json({ ...asked, status });

describe('ImagePolicyWebhook', () => {
  it('asks about every image once, with the annotations that are for it', async () => {
    const { make, asked } = await cluster(review({ allowed: true }));
    const annotations = { 'a.image-policy.k8s.io/ticket': '7', other: 'x' };
    expect((await make('good', annotations)).status).toBe(201);
    expect((await make('good', annotations)).status).toBe(201);
    expect(asked).toHaveLength(1);
    expect(asked[0]!.headers).toMatchObject({ authorization: 'Bearer x' });
    expect(JSON.parse(asked[0]!.body as string)).toMatchObject({
      apiVersion: 'imagepolicy.k8s.io/v1alpha1',
      kind: 'ImageReview',
      spec: {
        containers: [{ image: 'good' }, { image: 'init' }],
        annotations: { 'a.image-policy.k8s.io/ticket': '7' },
        namespace: 'default',
      },
    });
  });

  it('refuses what the backend refuses, with its reason', async () => {
    const { make } = await cluster(review({ allowed: false, reason: 'old' }));
    const { status, body } = await make('bad');
    expect(status).toBe(403);
    expect(body.message).toBe('pods "p" is forbidden: image policy webhook backend denied one or more images: old');
    const silent = await cluster(review({}));
    expect((await silent.make('bad')).body.message).toMatch(/one or more images rejected by webhook backend$/);
  });

  it('takes a status with a field of the wrong type for a failed call', async () => {
    const { make } = await cluster(review({ allowed: true, auditAnnotations: { a: 1 } }));
    expect((await make('a')).body).toMatchObject({ code: 403, message: expect.stringContaining('wrong type') });
  });

  it('refuses without an answer, unless it is told otherwise', async () => {
    const down = () => new Response('', { status: 404 });
    expect((await (await cluster(down)).make('a')).status).toBe(403);
    expect((await (await cluster(down, { defaultAllow: true })).make('a')).status).toBe(201);
  });
});
