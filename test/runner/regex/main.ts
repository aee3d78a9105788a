// usage: main.ts [FILE...]
// Fails if a regular expression can take more than linear time. Default: all files of src and durable-objects.
import { createHash } from 'node:crypto';
import { existsSync, globSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { faultOf } from './analyse.ts';
import { findPatterns, type Use } from './patterns.ts';

const { version } = createRequire(import.meta.url)('recheck/package.json') as { version: string };
const analyser = createHash('sha256')
  .update(version)
  .update(readFileSync(join(import.meta.dirname, 'analyse.ts')))
  .digest('hex');
const CACHE = `node_modules/.cache/gunwale/linear-patterns-${analyser.slice(0, 16)}.json`;
const linear = new Set<string>(existsSync(CACHE) ? JSON.parse(readFileSync(CACHE, 'utf8')) : []);

async function problemOf({ pattern, reason }: Use): Promise<string | undefined> {
  if (pattern === undefined)
    return reason ? undefined : 'built at run time. Use constants, or say why it is safe in "// regex-dynamic: REASON"';
  const literal = `/${pattern.source}/${pattern.flags}`;
  if (linear.has(literal)) return undefined;
  const fault = await faultOf(pattern);
  if (fault !== undefined) return `${literal}: ${fault}`;
  linear.add(literal);
  return undefined;
}

const files = process.argv.length > 2 ? process.argv.slice(2) : globSync('{src,durable-objects}/**/*.{ts,tsx,mjs}');
let count = 0;
let failed = 0;
for (const path of files.sort()) {
  for (const use of findPatterns(readFileSync(path, 'utf8'), path)) {
    count++;
    const problem = await problemOf(use);
    if (problem === undefined) continue;
    failed++;
    console.log(`${path}:${use.line}: ${problem}`);
  }
}

mkdirSync(dirname(CACHE), { recursive: true });
writeFileSync(`${CACHE}.${process.pid}`, JSON.stringify([...linear]));
renameSync(`${CACHE}.${process.pid}`, CACHE);
console.log(`Checked ${count} regular expressions, ${failed} rejected.`);
process.exitCode = failed > 0 ? 1 : 0;
