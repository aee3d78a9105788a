import { expect, test } from 'vitest';
import { referencePage } from './reference-page.ts';

test('docs/commands.md is up to date', async () => {
  await expect(referencePage()).toMatchFileSnapshot('../../../docs/commands.md');
});

test("it lists a command's own option that is named like a cluster setting", () => {
  const section = referencePage()
    .split('\n### ')
    .find((text) => text.startsWith('gunwale cluster kubeconfig'));
  expect(section).toContain('`--oidc-issuer-url <url>`');
  expect(section).not.toContain('flags.md');
});
