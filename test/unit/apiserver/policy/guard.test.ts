import { beforeEach, describe, expect, test } from 'vitest';
import { attributesOf } from '../../../../src/apiserver/authz/attributes.ts';
import { requireAllowed } from '../../../../src/apiserver/authz/index.ts';
import { policyFor } from '../../../../src/apiserver/policy/bundle.ts';
import { RequestPolicy } from '../../../../src/apiserver/policy/guard.ts';
import type { TenantUid } from '../../../../src/machinery/api/identity.ts';
import type { Batch, Store } from '../../../../src/protocol/storage/keyspace.ts';
import { usualChain } from '../../../support/authorizers.ts';
import { type MemoryKeyspace, memoryKeyspace } from '../../../support/memory-keyspace.ts';
import { viewOf } from '../../../support/view.ts';
import { infoOf } from '../authn/support.ts';
import { binding, byKey, role, statusOf, store, userOf } from '../authz/support.ts';

const linearizable = { type: 'linearizable' } as const;
const BINDING = '/registry/rolebindings/web/reader';
const bound = byKey(
  binding('RoleBinding', 'web', 'reader', { kind: 'Role', name: 'reader' }, [{ kind: 'User', name: 'ann' }]),
);
const put = (key: string): Batch => ({
  conditions: [],
  operations: [
    {
      type: 'put',
      key,
      value: new Uint8Array([123, 125]),
      meta: {
        labels: {},
        fields: {},
        terms: [],
        tag: { storageVersion: 'v1', schema: 0, typeMetaEnd: 1, resourceVersionAt: 1 },
      },
    },
  ],
});

describe('a request under the policy', () => {
  let tenant: TenantUid;
  let memory: MemoryKeyspace;
  let calls: string[];
  let keyspace: Store;

  beforeEach(async () => {
    tenant = crypto.randomUUID() as TenantUid;
    memory = memoryKeyspace();
    calls = [];
    keyspace = new Proxy<Store>(memory, {
      get: (target, name) => {
        const value = Reflect.get(target, name) as (...args: unknown[]) => unknown;
        if (value === undefined) return undefined;
        return (...args: unknown[]) => {
          calls.push(String(name));
          return value.apply(target, args);
        };
      },
    });
    await store(memory, {
      ...byKey(role('Role', 'web', 'reader', [{ verbs: ['get', 'create'], apiGroups: [''], resources: ['pods'] }])),
      ...bound,
    });
    await policyFor(tenant, viewOf(keyspace));
    calls = [];
  });

  /** What another isolate does: this one's cache learns nothing of it. */
  const elsewhere = {
    unbind: () => memory.propose({ conditions: [], operations: [{ type: 'delete', key: BINDING }] }),
    bind: () => store(memory, bound),
    bindMore: () => store(memory, byKey(role('Role', 'web', 'other', []))),
  };
  const open = () => RequestPolicy.open(tenant, viewOf(keyspace), usualChain);
  const authorize = (policy: RequestPolicy, name = 'ann', groups?: string[]) =>
    requireAllowed(attributesOf(userOf(name, groups), infoOf({ namespace: 'web' })), policy);

  test('costs no round trip while nothing moves', async () => {
    const policy = await open();
    await authorize(policy);
    await policy.keyspace.get(['/registry/pods/web/a'], linearizable);
    expect(calls).toEqual(['get']);
  });

  test('is refused only after the refusal is confirmed', async () => {
    await elsewhere.unbind();
    const stale = await open();
    await authorize(stale);
    await elsewhere.bind();
    const policy = await open();
    await authorize(policy);
    expect(await statusOf(authorize(policy, 'eve'))).toMatchObject({ code: 403 });
  });

  test('answers nothing that was read after the right was taken away', async () => {
    const policy = await open();
    await authorize(policy);
    await elsewhere.unbind();
    const status = await statusOf(policy.keyspace.get(['/registry/pods/web/a'], linearizable));
    expect(status).toMatchObject({ code: 403, reason: 'Forbidden' });
  });

  test('starts no watch after the right was taken away', async () => {
    const policy = await open();
    await authorize(policy);
    await elsewhere.unbind();
    const request = { prefix: '/registry/pods/', start: { type: 'now', consistency: linearizable } } as const;
    expect((await statusOf(policy.keyspace.watch(request, new AbortController().signal))).code).toBe(403);
  });

  test('writes nothing after the right was taken away', async () => {
    const policy = await open();
    await authorize(policy);
    await elsewhere.unbind();
    expect((await statusOf(policy.keyspace.propose(put('/registry/pods/web/a')))).code).toBe(403);
    expect((await memory.get(['/registry/pods/web/a'], linearizable)).records).toEqual([undefined]);
  });

  test('is decided anew and written when the policy moved and still allows it', async () => {
    const policy = await open();
    await authorize(policy);
    await elsewhere.bindMore();
    expect((await policy.keyspace.propose(put('/registry/pods/web/a'))).ok).toBe(true);
    expect(calls.filter((c) => c === 'propose')).toHaveLength(2);
  });

  describe('that writes policy beside others', () => {
    const ROLES = '/registry/roles/web/';
    const create = (name: string): Batch => ({
      ...put(ROLES + name),
      conditions: [{ type: 'absent', key: ROLES + name }],
    });
    /** The first goes alone, and the rest queue behind it. */
    async function concurrently(batches: Batch[]) {
      const policies = await Promise.all(batches.map(open));
      for (const policy of policies) await authorize(policy);
      return policies.map((policy, i) => policy.keyspace.propose(batches[i]!));
    }

    test('shares a proposal and gets its own revision', async () => {
      const names = Array.from({ length: 30 }, (_, i) => `r${i}`);
      const results = await Promise.all(await concurrently(names.map(create)));
      expect(calls).toEqual(['propose', 'propose']);
      const { records } = await memory.get(
        names.map((name) => ROLES + name),
        linearizable,
      );
      expect(results).toMatchObject(records.map((record) => ({ ok: true, revisions: [record!.modRevision] })));
      expect((await policyFor(tenant, viewOf(keyspace))).revision).toBe(await memory.policyRevision());
    });

    test('is denied when an earlier write of the same group revokes its access', async () => {
      const revoke: Batch = { conditions: [], operations: [{ type: 'delete', key: BINDING }] };
      const writes = await concurrently([create('first'), create('before'), revoke, create('after')]);
      expect((await statusOf(writes[3]!)).code).toBe(403);
      const { records } = await memory.get([`${ROLES}before`, `${ROLES}after`], linearizable);
      expect(records.map(Boolean)).toEqual([true, false]);
    });

    test('is denied when another isolate has revoked its access', async () => {
      await elsewhere.unbind();
      const writes = await concurrently(['a', 'b', 'c'].map(create));
      expect(await Promise.all(writes.map(statusOf))).toMatchObject([{ code: 403 }, { code: 403 }, { code: 403 }]);
    });

    test('fails only by its own conditions, which see earlier writes', async () => {
      const results = await Promise.all(await concurrently(['a', 'b', 'reader', 'b', 'c'].map(create)));
      expect(results.map(({ ok }) => ok)).toEqual([true, true, false, false, true]);
      expect(results[2]).toMatchObject({ failed: { type: 'absent' }, current: { key: `${ROLES}reader` } });
    });
  });

  test('of a superuser does not look at the policy', async () => {
    const policy = await open();
    await authorize(policy, 'root', ['system:masters']);
    await elsewhere.bindMore();
    await policy.keyspace.get(['/registry/pods/web/a'], linearizable);
    await policy.keyspace.propose(put('/registry/pods/web/a'));
    expect(calls).toEqual(['get', 'propose']);
  });

  test('starts from the newest revision that the isolate has seen', async () => {
    const first = await open();
    await elsewhere.bindMore();
    await first.keyspace.get(['/registry/pods/web/a'], linearizable);
    calls = [];
    const second = await open();
    expect(second.bundle.revision).toBeGreaterThan(first.bundle.revision);
    expect(calls).not.toEqual([]);
  });

  test('learns in one round trip what changed, and keeps the rest', async () => {
    const before = await policyFor(tenant, viewOf(keyspace));
    await elsewhere.bindMore();
    const policy = await open();
    await policy.confirm();
    expect(policy.bundle.compiled.get(BINDING)).toBe(before.compiled.get(BINDING));
    expect(policy.bundle.rbac.rules('web', 'other')).toEqual([]);
    expect(calls).toEqual(['policyChanges']);
  });
});
