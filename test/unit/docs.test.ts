import { globSync, statSync } from 'node:fs';
import { expect, test } from 'vitest';
import { projectFile } from '../../src/local/project.ts';
import { brokenLinks, readPage, resolves } from '../support/markdown.ts';

const PATTERNS = ['*', '{.ci,.github,docs,durable-objects,migrations,src,test}/**'];
const files = globSync(PATTERNS, { cwd: projectFile() }).filter((file) => statSync(projectFile(file)).isFile());
const pages = files.filter((file) => file.endsWith('.md'));
const sources = files.filter((file) => /\.(tsx?|mjs|sh|toml)$|^docs\/examples\/|^\.ci\//.test(file));

/** The matches of `pattern` that are not allowed, each with its file. */
function offences(paths: string[], pattern: RegExp, isAllowed = (_: string): boolean => false): string[] {
  expect(paths).not.toEqual([]);
  return paths.flatMap((path) =>
    (readPage(path).match(pattern) ?? []).filter((text) => !isAllowed(text)).map((text) => `${path}: ${text}`),
  );
}

const exists = (target: string): boolean => resolves(target, files);

test('relative links and their anchors resolve', () => {
  expect(brokenLinks(files)).toEqual([]);
});

test('the pages that source files name exist', () => {
  expect(offences(sources, /(?<!\w\/)docs\/[\w-]+\.md(#[\w-]+)?/g, exists)).toEqual([]);
});

test('the paths that pages name exist', () => {
  const path = /(?<=`)(src|test|docs|durable-objects|migrations|\.ci)\/[\w./-]*(?=`)/g;
  expect(offences(pages, path, exists)).toEqual([]);
});

test('no page names a commit', () => {
  expect(offences(pages, /(?<![\w.-])(?=\d*[a-f])(?=[a-f]*\d)([\da-f]{7,12}|[\da-f]{40})(?![\w-])/g)).toEqual([]);
});

test('nothing runs the unrelated package of the same name on npm', () => {
  expect(offences([...pages, ...sources], /(npx|npm install( -g| --global)?) gunwale\b/g)).toEqual([]);
});
