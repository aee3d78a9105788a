/** Packs and installs the package. Needs the npm registry or a warm cache. */

import { cpSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { openDataFolder } from '../../../src/local/data/data-folder.ts';
import { parseOptions } from '../../../src/local/options.ts';
import { clusterKeys } from '../../../src/local/pki/certificates.ts';
import { brokenLinks } from '../../support/markdown.ts';
import { RELEASE_0_3_0, releaseFolder } from '../../support/release.ts';
import { temporaryFolder } from '../../support/temporary.ts';
import { copyCheckout } from './checkout.ts';
import { exercise, npm } from './installation.ts';
import { resolutions } from './resolutions.ts';
import { launch, outputOf } from './run.ts';

const folder = mkdtempSync(join(tmpdir(), 'gunwale-'));
const checkout = join(folder, 'checkout');
const DATA_PARENTS = ['.', 'src', 'src/machinery/api/tables', 'build', 'docs', 'migrations', 'durable-objects'];
let packed: { filename: string; files: { path: string }[] };

beforeAll(async () => {
  copyCheckout(checkout);
  const data = join(folder, 'data');
  openDataFolder(parseOptions(['--data', data]), 1);
  await clusterKeys(join(data, 'pki'), ['localhost']);
  // As an earlier version left it.
  rmSync(join(data, '.gitignore'));
  for (const parent of DATA_PARENTS) cpSync(data, join(checkout, parent, 'my-data'), { recursive: true });
  packed = Object.values<typeof packed>(JSON.parse(await npm(checkout, 'pack', '--json')))[0]!;
});

afterAll(() => rmSync(folder, { recursive: true, force: true }));

test('the package has its license and bundles, and no tests or data', () => {
  const paths = packed.files.map(({ path }) => path);
  expect(paths).toEqual(expect.arrayContaining(['LICENSE', 'build/worker.js', 'build/local.mjs']));
  expect(paths.filter((path) => /my-data|^test\/(?!README\.md$)|\.test\.|^\./.test(path))).toEqual([]);
});

test('every link of a shipped page resolves inside the package', () => {
  const paths = packed.files.map(({ path }) => path);
  expect(paths).toContain('docs/getting-started.md');
  expect(brokenLinks(paths)).toEqual([]);
});

test('every released path that resolves without `exports` resolves to the same file with it', async () => {
  const project = temporaryFolder();
  const installed = join(project, 'node_modules/gunwale');
  mkdirSync(installed, { recursive: true });
  await outputOf(launch(['tar', '-xzf', join(checkout, packed.filename), '--strip-components=1'], installed));
  // `exports` is frozen, so a file that came later needs no alias. A release's bundles are not in git.
  const release = releaseFolder(RELEASE_0_3_0);
  const released = packed.files.filter(({ path }) => path.startsWith('build/') || existsSync(join(release, path)));
  const spellings = released.flatMap(({ path }) =>
    [path, path.replace(/\.\w+$/, ''), path.replace(/\.ts$/, '.js')].map((each) => `gunwale/${each}`),
  );
  const specifiers = [...new Set([...spellings, 'gunwale/src/deployment', 'gunwale/durable-objects/tunnel'])];
  const withExports = await resolutions(project, specifiers);
  writeFileSync(join(installed, 'package.json'), '{"name":"gunwale","type":"module"}');
  const without = await resolutions(project, specifiers);
  expect(released.length).toBeGreaterThan(1_000);
  expect(without.size).toBeGreaterThan(3 * released.length);
  expect([...without].filter((line) => !withExports.has(line))).toEqual([]);
});

test('installed globally from the tarball, it starts and bundles', async () => {
  const prefix = temporaryFolder();
  await npm(prefix, 'install', '--global', `--prefix=${prefix}`, '--install-links', join(checkout, packed.filename));
  await exercise(prefix, 'bin/gunwale');
});
