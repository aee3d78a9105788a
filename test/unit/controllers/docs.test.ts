import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { loopNames } from '../../../src/protocol/services/control-loops.ts';

test('the table of controllers names exactly the loops that exist', () => {
  const page = readFileSync(`${import.meta.dirname}/../../../docs/controllers.md`, 'utf8');
  const documented = [...page.matchAll(/^\| `[^|]+-controller` \| `([a-z-]+)` \|/gm)].map(([, loop]) => loop);
  expect(documented.sort()).toEqual([...loopNames].sort());
});
