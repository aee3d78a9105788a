import { readFileSync } from 'node:fs';
import { beforeAll, expect, test, vi } from 'vitest';
import { bootstrap } from '../../../../src/apiserver/bootstrap/index.ts';
import { parseConfig } from '../../../../src/apiserver/config/index.ts';
import type { TenantUid } from '../../../../src/machinery/api/identity.ts';
import { profiles } from './profiles.ts';
import { run } from './steps.ts';
import { appWith, settingsFor } from './support.ts';

// Some defaults are the current second. If it changed between two requests, so would the object.
beforeAll(() => {
  vi.setSystemTime(Date.now());
  return vi.useRealTimers;
});

test.each(Object.entries(profiles))('%s APIs and features respond as kube-apiserver', async (name, profile) => {
  const lines = readFileSync(`${import.meta.dirname}/recorded/${name}.jsonl`, 'utf8')
    .trimEnd()
    .split('\n');
  const app = await appWith(profile.flags);
  if (profile.bootstrapped) {
    const tenant = { uid: name as TenantUid, name, replicas: [1] };
    const config = parseConfig(JSON.stringify({ tenant, ...settingsFor(...profile.flags) }));
    await bootstrap(config, tenant.uid, app.keyspace, new Date());
  }
  const results = await run(profile.steps, async ({ method, path, body, headers }) => {
    const response = await app.call(method, path, body, headers);
    return path === '/openapi/v3' ? { ...response, body: JSON.parse(response.body) } : response;
  });
  expect(results).toHaveLength(lines.length);
  for (const [i, line] of lines.entries()) expect.soft(results[i], `line ${i + 1}`).toEqual(JSON.parse(line));
});
