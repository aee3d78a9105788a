/** Packs and installs the package. Needs the npm registry or a warm cache. */
import { cpSync, existsSync, lstatSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { openDataFolder } from '../../../src/local/data-folder.ts';
import { parseOptions } from '../../../src/local/options.ts';
import { clusterKeys } from '../../../src/local/pki/certificates.ts';
import { brokenLinks } from '../../support/markdown.ts';
import { temporaryFolder } from '../../support/temporary.ts';
import { copyCheckout, kubectlIn, PATH } from './checkout.ts';
import { resolutions } from './resolutions.ts';
import { launch, outputOf, type Running } from './run.ts';

const folder = mkdtempSync(join(tmpdir(), 'gunwale-'));
const checkout = join(folder, 'checkout');
const DATA_PARENTS = ['.', 'src', 'src/machinery/api/tables', 'build', 'docs', 'migrations', 'durable-objects'];
let packed: { filename: string; files: { path: string }[] };

function npm(cwd: string, ...args: string[]): Promise<string> {
  return outputOf(
    launch(['npm', ...args, '--prefer-offline', '--no-audit', '--no-fund'], cwd, { ...process.env, PATH }),
  );
}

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

test('every path that resolves without `exports` resolves to the same file with it', async () => {
  const project = temporaryFolder();
  const installed = join(project, 'node_modules/gunwale');
  mkdirSync(installed, { recursive: true });
  await outputOf(launch(['tar', '-xzf', join(checkout, packed.filename), '--strip-components=1'], installed));
  const spellings = packed.files.flatMap(({ path }) =>
    [path, path.replace(/\.\w+$/, ''), path.replace(/\.ts$/, '.js')].map((each) => `gunwale/${each}`),
  );
  const specifiers = [...new Set([...spellings, 'gunwale/src/deployment', 'gunwale/durable-objects/tunnel'])];
  const withExports = await resolutions(project, specifiers);
  writeFileSync(join(installed, 'package.json'), '{"name":"gunwale","type":"module"}');
  const without = await resolutions(project, specifiers);
  expect(without.size).toBeGreaterThan(3 * packed.files.length);
  expect([...without].filter((line) => !withExports.has(line))).toEqual([]);
});

test('installed globally from the tarball, it starts and bundles', async () => {
  const prefix = temporaryFolder();
  await npm(prefix, 'install', '--global', `--prefix=${prefix}`, '--install-links', join(checkout, packed.filename));
  await exercise(prefix, 'bin/gunwale');
});

test('installed into a project from a git URL, it starts and bundles', async () => {
  const project = temporaryFolder({ 'package.json': '{}' });
  await npm(project, 'install', `git+file://${checkout}`);
  await exercise(project, 'node_modules/.bin/gunwale');
  const script = `import { startCluster } from 'gunwale/testing'; console.log((await startCluster()).url);`;
  expect(await outputOf(launch(['node', '--input-type=module', '-e', script], project, { PATH }))).toMatch(/^https:/);
});

/** Permissions do not stop root, so "works read-only" is shown by nothing having been written. */
function lastChange(root: string): number {
  const paths = ['.', ...readdirSync(root, { recursive: true, encoding: 'utf8' })];
  return paths.reduce((latest, path) => Math.max(latest, lstatSync(join(root, path)).ctimeMs), 0);
}

async function exercise(installation: string, bin: string): Promise<void> {
  const installedAt = lastChange(installation);
  const work = temporaryFolder();
  const gunwale = (...args: string[]): Running => launch([join(installation, bin), ...args], work, { PATH });
  expect(await outputOf(gunwale('deploy', '--dry-run'))).toContain('nothing was uploaded');
  expect(existsSync(join(work, '.gunwale'))).toBe(false);

  const cluster = gunwale('start', '--port=0');
  onTestFinished(async () => void (await cluster.stop()));
  expect(await cluster.printed('Ready')).not.toMatch(/Installing|Building/);
  expect(await kubectlIn(work, '.gunwale/kubeconfig', 'explain', 'configmap')).toContain('configuration data');
  expect(await outputOf(gunwale('doctor', '--timeout=1m'))).toMatch(/^ok +client certificates.*\nok +console/m);
  expect((await cluster.stop()).code).toBe(0);

  await outputOf(gunwale('envtest', 'assets'));
  expect(await outputOf(gunwale('run', '--', 'assets/kube-apiserver', '--version'))).toContain('Kubernetes v1.36');
  expect(lastChange(installation)).toBe(installedAt);
}
