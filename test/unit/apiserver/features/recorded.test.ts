import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { disabled } from './disabled.ts';
import { enabled } from './enabled.ts';
import { restricted } from './restricted.ts';
import { run } from './steps.ts';
import { appWith } from './support.ts';

test.each(Object.entries({ enabled, disabled, restricted }))(
  '%s APIs and features respond as kube-apiserver',
  async (name, profile) => {
    const lines = readFileSync(`${import.meta.dirname}/recorded/${name}.jsonl`, 'utf8')
      .trimEnd()
      .split('\n');
    const app = await appWith(profile.flags);
    const results = await run(profile.steps, async ({ method, path, body, headers }) => {
      const response = await app.call(method, path, body, headers);
      return path === '/openapi/v3' ? { ...response, body: JSON.parse(response.body) } : response;
    });
    expect(results).toHaveLength(lines.length);
    for (const [i, line] of lines.entries()) expect.soft(results[i], `line ${i + 1}`).toEqual(JSON.parse(line));
  },
);
