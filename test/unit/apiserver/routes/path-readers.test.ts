import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';

const ROOT = join(import.meta.dirname, '../../../../src');
/** The layers after authorization. */
const HANDLERS = [
  'apiserver/{admission,aggregation,context,discovery,nodes,proxy,registry,resources,routes}/**/*.ts',
  'management/**/*.ts',
];
const READS_PATH = /\b(url\.pathname|ctx\.request\.url|info\.path|writtenPath|requestInfo)\b/;

test('handlers take the matched route, and do not read the path again', () => {
  const files = globSync(HANDLERS, { cwd: ROOT });
  // unknownPath only chooses between two forms of 404.
  const source = (file: string) => readFileSync(join(ROOT, file), 'utf8').replaceAll('unknownPath(ctx.info.path', '');
  expect(files).toEqual(expect.arrayContaining([join('apiserver/proxy/proxies.ts'), join('management/api.ts')]));
  expect(files.filter((file) => READS_PATH.test(source(file)))).toEqual([]);
});
