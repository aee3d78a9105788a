import { expect, it } from 'vitest';
import { memoryDeployment } from '../../support/memory-deployment.ts';

it.each([0, 100_000])('a write of %i more bytes is served again after each change of the settings', async (size) => {
  const deployment = await memoryDeployment();
  const tenant = await deployment.create('a', { staticTokens: 'token,admin,,system:masters' });
  let changes = 0;
  deployment.storage.intercept = async (_, method, args) => {
    if (method !== 'propose' || changes === 3 || !JSON.stringify(args).includes('/configmaps/default/mine')) return;
    const eventTTLSeconds = ++changes;
    await tenant.updateSettings((stored) => ({ ...stored, settings: { ...stored.settings, eventTTLSeconds } }));
  };
  const body = JSON.stringify({ metadata: { name: 'mine' }, data: { a: 'a'.repeat(size) } });
  const request = new Request('https://test/clusters/a/api/v1/namespaces/default/configmaps', {
    method: 'POST',
    headers: {
      authorization: 'Bearer token',
      'content-type': 'application/json',
      'content-length': String(body.length),
    },
    body,
  });
  expect([(await deployment.fetch(request)).status, changes]).toEqual([201, 3]);
});
