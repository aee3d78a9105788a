import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';

const ROOT = join(import.meta.dirname, '../../../../src/apiserver');
/** The layers after authorization. */
const HANDLERS = '{admission,aggregation,context,discovery,management,nodes,proxy,registry,resources,routes}/**/*.ts';
const READS_PATH = /\b(url\.pathname|ctx\.request\.url|info\.path|writtenPath|requestInfo)\b/;

test('handlers take the matched route, and do not read the path again', () => {
  const files = globSync(HANDLERS, { cwd: ROOT });
  // unknownPath only chooses between two forms of 404.
  const source = (file: string) => readFileSync(join(ROOT, file), 'utf8').replaceAll('unknownPath(ctx.info.path', '');
  expect(files).toContain(join('proxy', 'proxies.ts'));
  expect(files.filter((file) => READS_PATH.test(source(file)))).toEqual([]);
});
