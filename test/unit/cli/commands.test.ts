import { expect, test } from 'vitest';
import { referencePage } from './reference-page.ts';

test('docs/commands.md is up to date', async () => {
  await expect(referencePage()).toMatchFileSnapshot('../../../docs/commands.md');
});
