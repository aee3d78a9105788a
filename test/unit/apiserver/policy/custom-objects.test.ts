import { expect, it } from 'vitest';
import { compile } from '../../../../src/apiserver/policy/bundle.ts';
import { PLAIN_META } from '../../../../src/protocol/storage/keyspace.ts';

it.each([
  [0, true],
  [1, false],
])('a binding stored under schema %i is policy: %s', async (schema, isPolicy) => {
  const binding = { kind: 'ClusterRoleBinding', metadata: { name: 'a' }, roleRef: { kind: 'ClusterRole', name: 'a' } };
  const { share } = await compile({
    key: '/registry/apiregistration.k8s.io/apiservices/a',
    value: new TextEncoder().encode(JSON.stringify(binding)),
    meta: { ...PLAIN_META, tag: { ...PLAIN_META.tag, schema } },
    createRevision: 1,
    modRevision: 1,
  });
  expect(share !== undefined).toBe(isPolicy);
});
