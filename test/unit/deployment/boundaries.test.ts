import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { CHECKOUT } from '../../runner/execute.ts';

describe('only a few files know', () => {
  const sources = ['src', 'durable-objects']
    .flatMap((top) => readdirSync(join(CHECKOUT, top), { recursive: true }).map((name) => `${top}/${name}`))
    .filter((path) => /\.(ts|tsx|mjs)$/.test(path))
    .map((path) => ({ path, text: readFileSync(join(CHECKOUT, path), 'utf8') }));

  test.each([
    [
      'the binding; ask `tenant.source` instead',
      /GUNWALE_CONFIG/,
      [
        // They read or write it.
        'src/deployment/environment.ts',
        'src/deployment/binding-source.ts',
        'src/deployment/index.ts',
        'src/protocol/bindings.ts',
        'durable-objects/replica.ts',
        'src/local/process/workerd-config.ts',
        'src/local/development.ts',
        'src/local/commands/configure-wrangler-dev.ts',
        'src/cli/backup/actions.ts',
        'src/cli/deploy/',
        'src/cli/destroy/',
      ],
    ],
    [
      'the kinds of source',
      /\b(bindingSource|storedSource|storedTenantSource)\b/,
      ['src/deployment/environment.ts', 'src/deployment/binding-source.ts', 'src/apiserver/tenants/stored-source.ts'],
    ],
    [
      'the kinds of uid; ask `traitsOf` instead',
      /CREATED_UID_PREFIX|['`]c--|\bis(Default|Managed)Tenant\b/,
      ['src/protocol/cluster-traits.ts', 'src/protocol/groups/placement.ts'],
    ],
  ])('%s', (_, pattern, allowed) => {
    const found = sources.filter(({ text }) => pattern.test(text)).map(({ path }) => path);
    expect(found).toContain(allowed[0]);
    expect(found.filter((path) => !allowed.some((prefix) => path.startsWith(prefix)))).toEqual([]);
  });
});
