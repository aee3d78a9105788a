import { expect, test } from 'vitest';
import { CLUSTERS, Management } from './lifecycle/support.ts';

test('the last credentials are kept for administrators', async () => {
  const m = await Management.start();
  await m.update('system', { settings: { staticTokens: 'bob,bob,\nops,ops,' } });
  await m.grant('ops', '*', 'clusters/kubeconfig');
  for (const user of ['bob', 'ops']) await m.grant(user, 'create', 'clusters/login');
  const login = (token: string, cluster: string) => m.call('POST', `${CLUSTERS}/${cluster}/login`, {}, token);
  await m.create('full');
  for (let round = 0; round < 9; round++)
    await Promise.all(Array.from({ length: 100 }, () => m.call('POST', `${CLUSTERS}/full/kubeconfig`, {})));
  expect((await login('bob', 'full')).body.message).toContain('it has 900 credentials or more');
  expect((await login('ops', 'full')).status).toBe(201);
});
