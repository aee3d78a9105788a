// The quickest test of the deploy bundle. It dials nothing but the rig, so it needs no network namespace.
import { expect, it, onTestFinished } from 'vitest';
import { generateRootKey, operatorToken } from '../../src/apiserver/tenants/root-key.ts';
import { startRig } from './rig/rig.ts';
import { WatchClient } from './rig/support/watches.ts';

const NAMESPACE = '/api/v1/namespaces/smoke';
const MAPS = `${NAMESPACE}/configmaps`;

it('the deploy bundle serves a cluster, given only a root key and a placement', async () => {
  const rootKey = generateRootKey();
  const placement = JSON.stringify({ replicas: 3, locations: ['wnam'] });
  const bindings = { GUNWALE_ROOT_KEY: rootKey, GUNWALE_PLACEMENT: placement };
  const rig = await startRig({ regions: ['wnam'], isolates: 1, bindings });
  onTestFinished(() => rig.stop());
  const status = async (...request: Parameters<typeof rig.fetch>): Promise<number> => {
    const response = await rig.fetch(...request);
    await response.arrayBuffer();
    return response.status;
  };

  expect(await status('/readyz')).toBe(503);
  rig.operatorToken = await operatorToken(rootKey);
  await rig.provision({ authentication: { anonymous: { enabled: false } } });
  expect(await status('/version', { token: null })).toBe(401);

  expect(await status('/api/v1/namespaces', { method: 'POST', body: { metadata: { name: 'smoke' } } })).toBe(201);
  const client = new WatchClient(rig);
  onTestFinished(() => client.close());
  const watch = (await client.open(MAPS, 'fieldSelector=metadata.name%3Da')).read();
  expect(await status(MAPS, { method: 'POST', body: { metadata: { name: 'a' }, data: { key: 'value' } } })).toBe(201);
  expect(await rig.json(`${MAPS}/a`)).toMatchObject({ data: { key: 'value' } });
  await expect.poll(() => watch.events).toEqual(['ADDED a']);

  // Only the namespace controller deletes the ConfigMap.
  expect(await status(NAMESPACE, { method: 'DELETE' })).toBe(200);
  await expect.poll(() => watch.events).toEqual(['ADDED a', 'DELETED a']);
  await expect.poll(() => status(NAMESPACE)).toBe(404);
});
