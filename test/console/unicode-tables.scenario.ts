/** The console's copy of re2js takes its large Unicode classes from the browser. */
import { build } from 'esbuild';
import { RE2JS } from 're2js';
import { expect, test } from 'vitest';
import { browserUnicode } from '../../src/local/build/unicode-tables.mjs';
import { projectFile } from '../../src/local/project.ts';
import { visit } from './browser.ts';

const ENTRY = projectFile('node_modules/re2js/build/index.js');
/** Old characters, because the browser may have another version of Unicode. */
const SAMPLE = 'aZ09/_-. ~%$+(é߃ΣσЖжאب٣कก中あカ한€→\u0301\u200b😀\u{10ffff}';

test('a pattern with a Unicode class matches in the browser what it matches at the edge', async () => {
  const options = { bundle: true, write: false, globalName: 're2', plugins: [browserUnicode] };
  const script = (await build({ entryPoints: [ENTRY], ...options })).outputFiles![0]!.text;
  const computed = [...script.matchAll(/(\w{1,40}): \(\) => new UnicodeRangeTable\(rangesOf/g)].map(([, name]) => name);
  expect(computed).toEqual(expect.arrayContaining(['L', 'Nd', 'Latin', 'Greek']));
  const patterns = computed.flatMap((name) => [`\\p{${name}}`, `(?i)\\P{${name}}`]);
  const { page } = await visit('about:blank');
  const inBrowser = await page.evaluate(`${script}
    ${JSON.stringify(patterns)}.map((pattern) => re2.RE2JS.compile(pattern).matcher(${JSON.stringify(SAMPLE)}).replaceAll(''))`);
  expect(inBrowser).toEqual(patterns.map((pattern) => RE2JS.compile(pattern).matcher(SAMPLE).replaceAll('')));
});
