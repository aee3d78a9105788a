import { expect, it } from 'vitest';
import { testApp } from '../../../support/app.ts';

const THINGS = '/apis/example.com/v1/namespaces/default/things';

async function scalable(specReplicasPath: string) {
  const app = await testApp();
  const version = {
    name: 'v1',
    served: true,
    storage: true,
    schema: { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } },
    subresources: { scale: { specReplicasPath, statusReplicasPath: '.status.replicas' } },
  };
  await app.call('POST', '/apis/apiextensions.k8s.io/v1/customresourcedefinitions', {
    metadata: { name: 'things.example.com' },
    spec: {
      group: 'example.com',
      scope: 'Namespaced',
      names: { plural: 'things', kind: 'Thing' },
      versions: [version],
    },
  });
  await app.call('POST', THINGS, { apiVersion: 'example.com/v1', kind: 'Thing', metadata: { name: 'a' }, spec: {} });
  return app;
}

it.each([
  ['.spec.__proto__.loopback', '{"__proto__":{"loopback":3}}'],
  ['.spec.__proto__', '{"__proto__":3}'],
  ['.spec.constructor.prototype.loopback', '{"constructor":{"prototype":{"loopback":3}}}'],
  ['.spec.toString', '{"toString":3}'],
])('scales %s in the object itself', async (path, spec) => {
  const { call } = await scalable(path);
  const before = await call('GET', `${THINGS}/a/scale`);
  expect(before.body.message).toContain(`the spec replicas field "${path}" does not exist`);

  const scale = { apiVersion: 'autoscaling/v1', kind: 'Scale', metadata: { name: 'a' }, spec: { replicas: 3 } };
  expect((await call('PUT', `${THINGS}/a/scale`, scale)).body.spec).toEqual({ replicas: 3 });
  expect(JSON.stringify((await call('GET', `${THINGS}/a`)).body.spec)).toBe(spec);
  expect('loopback' in {}).toBe(false);
});
