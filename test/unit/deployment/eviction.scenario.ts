import { setImmediate } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';
import { policyFor } from '../../../src/apiserver/policy/bundle.ts';
import type { TenantRef } from '../../../src/apiserver/tenants/tenant.ts';
import type { TenantUid } from '../../../src/machinery/api/identity.ts';
import { type MemoryDeployment, memoryDeployment } from '../../support/memory-deployment.ts';

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as () => void;

async function alive(objects: WeakRef<object>[]): Promise<number> {
  await setImmediate();
  collectGarbage();
  return objects.filter((object) => object.deref() !== undefined).length;
}

/** Serves some requests, and returns what the isolate then holds of the tenant. */
async function use(deployment: MemoryDeployment, ref: TenantRef): Promise<WeakRef<object>[]> {
  for (const path of ['/apis', '/api/v1/namespaces', '/metrics']) {
    const init = { headers: { authorization: 'Bearer t' } };
    const response = await deployment.fetch(new Request(`https://test/clusters/${ref.name}${path}`, init));
    expect(response.status, await response.text()).toBe(200);
  }
  const runtime = deployment.runtimeOf(ref);
  const held = [runtime, (await runtime.server())!.config, await policyFor(ref.uid, runtime.view())];
  return held.map((object) => new WeakRef(object));
}

test("eviction and deletion free a tenant's runtime, configuration and policy", async () => {
  const deployment = await memoryDeployment();
  const { ref } = await deployment.create('a', { staticTokens: 't,admin,,system:masters' });
  const evicted = await use(deployment, ref);
  expect(await alive(evicted)).toBe(3);
  const others = Array.from(
    { length: 1_000 },
    (_, i) => new WeakRef(deployment.runtimeOf({ ...ref, uid: `other-${i}` as TenantUid })),
  );
  expect(await alive(others)).toBe(128);
  await expect.poll(() => alive(evicted), { timeout: 30_000 }).toBe(0);
  const deleted = await use(deployment, ref);
  await deployment.purge(ref);
  await expect.poll(() => alive(deleted), { timeout: 30_000 }).toBe(0);
});
