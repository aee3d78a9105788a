import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { currentPolicy } from '../../../../src/apiserver/policy/bundle.ts';
import type { TenantUid } from '../../../../src/machinery/api/identity.ts';
import type { Operation } from '../../../../src/protocol/storage/keyspace.ts';
import { memoryKeyspace } from '../../../support/memory-keyspace.ts';
import { viewOf } from '../../../support/view.ts';

const tag = { storageVersion: 'v1', schema: 0, typeMetaEnd: 1, resourceVersionAt: 1 };
const names = ['a', 'b', 'c'];
const namespaced = { namespace: 'n' };
const version = { name: 'v1', served: true, storage: true };
const established = { conditions: [{ type: 'Established', status: 'True' }] };

/** Policy objects of every part, as they are stored, by prefix; `n` tells versions of one object apart. */
const objects: Record<string, (name: string, n: number) => object> = {
  '/registry/clusterroles/': (name, n) => ({ kind: 'ClusterRole', metadata: { name }, rules: [{ verbs: [`v${n}`] }] }),
  '/registry/rolebindings/n/': (name, n) => ({
    kind: 'RoleBinding',
    metadata: { name, ...namespaced },
    roleRef: { kind: 'ClusterRole', name: names[n % 3] },
    subjects: [{ kind: 'User', name: 'ann' }],
  }),
  '/registry/apiextensions.k8s.io/customresourcedefinitions/': (name, n) => ({
    kind: 'CustomResourceDefinition',
    metadata: { name, generation: n },
    spec: { group: 'g', names: { plural: name, kind: name }, versions: [version] },
    status: n % 3 === 0 ? {} : established,
  }),
  '/registry/apiregistration.k8s.io/apiservices/': (name, n) => ({
    kind: 'APIService',
    metadata: { name },
    spec: { group: name, version: 'v1', groupPriorityMinimum: n, ...(n % 2 && { service: { name, ...namespaced } }) },
  }),
  '/registry/limitranges/n/': (name, n) => ({ kind: 'LimitRange', metadata: { name, ...namespaced }, spec: { n } }),
  '/registry/quotas-in-force/n/': () => ({}),
  '/registry/validatingwebhookconfigurations/': (name, n) => ({
    kind: 'ValidatingWebhookConfiguration',
    metadata: { name, generation: n },
  }),
  '/registry/flowschemas/': (name, n) => ({ kind: 'FlowSchema', metadata: { name }, spec: { matchingPrecedence: n } }),
};

const change: fc.Arbitrary<Operation> = fc
  .record({
    prefix: fc.constantFrom(...Object.keys(objects)),
    name: fc.constantFrom(...names),
    n: fc.nat(9),
    gone: fc.boolean(),
  })
  .map(({ prefix, name, n, gone }) => {
    const key = prefix + name;
    if (gone) return { type: 'delete', key };
    const value = new TextEncoder().encode(JSON.stringify(objects[prefix]!(name, n)));
    return { type: 'put', key, value, meta: { labels: {}, fields: {}, terms: [], tag } };
  });

/** A bundle without what tells apart how it was made. */
const plain = async (tenant: string, keyspace: ReturnType<typeof memoryKeyspace>) => {
  const bundle = await currentPolicy(tenant as TenantUid, viewOf(keyspace));
  const ann = { name: 'ann', groups: [], extra: {} };
  return {
    ...bundle,
    keys: [...bundle.compiled.keys()].sort(),
    compiled: Object.fromEntries(bundle.compiled),
    resources: Object.fromEntries([...bundle.resources].map(([key, rows]) => [key, Object.fromEntries(rows)])),
    rbac: [bundle.rbac.bindings(ann, 'n'), names.map((name) => bundle.rbac.rules('', name))],
  };
};

test('a bundle that followed every change is the same as one that is read anew', async () => {
  const run = fc.property(
    fc.array(fc.array(change, { minLength: 1, maxLength: 4 }), { maxLength: 12 }),
    async (batches) => {
      const keyspace = memoryKeyspace();
      const follower = crypto.randomUUID();
      for (const operations of batches) {
        await keyspace.propose({ conditions: [], operations });
        expect(await plain(follower, keyspace)).toEqual(await plain(crypto.randomUUID(), keyspace));
      }
    },
  );
  await fc.assert(run, { numRuns: 200 });
});
