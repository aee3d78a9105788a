import { expect, it } from 'vitest';
import { testApp } from '../support/app.ts';

it('requests are counted with dry runs apart', async () => {
  const { call } = await testApp();
  const maps = '/api/v1/namespaces/default/configmaps';
  const made = await call('POST', `${maps}?dryRun=All`, { metadata: { name: 'a' } });
  expect(made.status).toBe(201);
  const { body } = await call('GET', '/metrics');
  const labels = 'group="",resource="configmaps",scope="resource",subresource="",verb="POST",version="v1"';
  expect(body).toContain(`\napiserver_request_total{code="201",component="apiserver",dry_run="All",${labels}} 1\n`);
});
