import { existsSync, mkdirSync, readFileSync, renameSync, statSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { writeDescriptions } from '../descriptions.mjs';
import { withLock } from './build-lock.mjs';
import { clientProduct } from './client.mjs';
import { consolePage, TEMPLATE } from './console-page.mjs';
import { jsonModule, writeTables } from './tables.mjs';
import { browserUnicode } from './unicode-tables.mjs';

/** Tables are strings that the engine's JSON parser reads: as literals of the language they take several times their memory. */
const parsedJson = {
  name: 'parsed-json',
  setup(build) {
    build.onLoad({ filter: /\.json$/ }, ({ path }) => ({ contents: jsonModule(path), loader: 'js' }));
  },
};

/**
 * esbuild hoists external imports, so every command would load these packages, which takes longer than all else at its start.
 * They are loaded when an export is first read. The proxy is the prototype, because esbuild keeps that when it copies a module.
 * Each must have a CommonJS build, because Node.js 20.18 cannot `require` an ES module.
 */
const lazyPackages = (filter) => ({
  name: 'lazy-packages',
  setup(build) {
    build.onResolve({ filter }, ({ path }) => ({ path, namespace: 'lazy' }));
    build.onLoad({ filter: /./, namespace: 'lazy' }, ({ path }) => ({
      contents: `let loaded;
        const get = (_, name) => (loaded ??= requirePackage(${JSON.stringify(path)}))[name];
        module.exports = Object.create(new Proxy({}, { get }));`,
    }));
    build.initialOptions.banner = {
      js: "const requirePackage = (await import('node:module')).createRequire(import.meta.url);",
    };
  },
});

/** The package has the tables as files, so a program beside them needs no copy. It needs the banner of `lazyPackages`. */
const tablesFromFiles = {
  name: 'tables-from-files',
  setup(build) {
    build.onLoad({ filter: /[\\/]machinery[\\/]api[\\/]tables[\\/][^\\/]+\.json$/ }, ({ path }) => ({
      contents: `export default /* @__PURE__ */ requirePackage('../src/machinery/api/tables/${basename(path)}');`,
      loader: 'js',
    }));
  },
};

/** A page checks few patterns, so it does without the isolate's cache and memory budget, and the library behind them. */
const uncached = {
  name: 'uncached',
  setup(build) {
    build.onLoad({ filter: /[\\/]compiled-cache\.ts$/ }, () => ({
      contents: 'export const compiledByText = (compile) => compile;',
    }));
  },
};

/** uPlot attaches every kind of chart to its export, which keeps a bundler from dropping those that no page draws. */
const linesOnly = {
  name: 'lines-only',
  setup(build) {
    build.onLoad({ filter: /uPlot\.esm\.js$/ }, ({ path }) => ({
      contents: readFileSync(path, 'utf8').replace(/\(paths\.(?:stepped|bars|spline) {1,9}= \w{1,20}\);/g, ''),
    }));
  },
};

const common = { bundle: true, format: 'esm', legalComments: 'none', loader: { '.sql': 'text' }, metafile: true };
/** Every MB of a script costs workerd five MB of memory. */
const forWorkerd = {
  ...common,
  minifyWhitespace: true,
  minifySyntax: true,
  plugins: [parsedJson],
  target: 'es2024',
  conditions: ['workerd', 'worker', 'browser'],
  external: ['cloudflare:*', 'node:*'],
};

/** Stack traces need the names of functions, classes and methods, which esbuild would shorten too. */
async function shortenVariables(_root, [{ text }]) {
  const { minify } = await import('@swc/core');
  const mangle = { toplevel: false, keep_fnames: true, keep_classnames: true, keep_private_props: true };
  return (await minify(text, { module: true, compress: false, mangle, format: { asciiOnly: true } })).code;
}

const workerdScript = { options: { ...forWorkerd, write: false }, assemble: shortenVariables };

const forNode = {
  ...common,
  minify: true,
  // For stack traces.
  keepNames: true,
  // Node.js prints the line of an uncaught error.
  lineLimit: 500,
  platform: 'node',
  target: 'node20',
  external: ['commander', 'reflect-metadata', 'workerd'],
  plugins: [lazyPackages(/^(@peculiar\/x509|ws|yaml)$/), tablesFromFiles],
};

/** What is built, from which entry: name of the output in the cache folder, entry, esbuild options. */
const productsOf = (root) => [
  { output: 'worker.js', entry: 'src/local/worker/main.ts', ...workerdScript },
  // Named as text, which is how the Worker imports it.
  { output: 'cluster.txt', entry: 'src/deployment/isolates/main.ts', ...workerdScript },
  { output: 'replica.js', entry: 'durable-objects/main.ts', ...workerdScript },
  { output: 'local.mjs', entry: 'src/cli/main.ts', options: forNode },
  // Every start creates certificates, and the library's many files load faster from the bundle.
  {
    output: 'testing-server.mjs',
    entry: 'src/testing/server/main.ts',
    options: { ...forNode, plugins: [lazyPackages(/^(ws|yaml)$/)] },
  },
  // CommonJS, which both `import` and Jest's `require` can load.
  {
    output: 'testing.cjs',
    entry: 'src/testing/client.ts',
    options: { ...common, platform: 'node', target: 'node20', format: 'cjs', packages: 'external' },
  },
  clientProduct(root),
  {
    output: 'assets/console/index.html',
    entry: 'src/console/main.tsx',
    options: {
      ...common,
      minify: true,
      target: 'es2023',
      write: false,
      plugins: [uncached, linesOnly, browserUnicode],
    },
    assemble: consolePage,
    sources: [TEMPLATE, 'src/local/build/console-page.mjs', 'src/local/build/unicode-tables.mjs'],
  },
];

/**
 * Bundles the Worker, the replica, the launcher, `gunwale/testing`, the standalone client and the console into build/;
 * with `outputs`, only those.
 * A product whose inputs kept size and time since its last build is left alone.
 */
export async function build(root, say, outputs) {
  const products = productsOf(root).filter(({ output }) => outputs?.includes(output) ?? true);
  const cache = join(root, 'build');
  mkdirSync(cache, { recursive: true });
  writeTables(root);
  const lockfile = fingerprint(root, ['package-lock.json', 'src/local/build/build.mjs', 'src/local/descriptions.mjs']);
  const findStale = () => products.filter((product) => !fresh(root, cache, product, lockfile));
  if (findStale().length === 0) return;
  await withLock(root, 'bundle', say, async () => {
    const stale = findStale();
    if (stale.length === 0) return;
    say(`Building ${stale.map(({ output }) => output).join(', ')} …`);
    writeDescriptions(root);
    const esbuild = await import('esbuild');
    for (const product of stale) await bundle(esbuild, root, cache, product, lockfile);
    await esbuild.stop();
  });
}

async function bundle(esbuild, root, cache, { output, entry, options, assemble, sources = [] }, lockfile) {
  const final = join(cache, output);
  const outfile = join(cache, `${process.pid}-${basename(output, '.html')}${assemble ? '.js' : ''}`);
  let result;
  try {
    result = await esbuild.build({
      ...options,
      absWorkingDir: root,
      entryPoints: [entry],
      outfile,
      logLevel: 'warning',
    });
  } catch {
    throw new Error(`${entry} does not build.`);
  }
  const inputs = [
    ...sources,
    ...Object.keys(result.metafile.inputs).filter((path) => !path.startsWith('node_modules/')),
  ];
  if (assemble) writeFileSync(outfile, await assemble(root, result.outputFiles));
  renameSync(outfile, final);
  writeFileSync(outfile, JSON.stringify({ inputs, lockfile, fingerprint: fingerprint(root, inputs) }));
  renameSync(outfile, recordOf(cache, output));
}

/** Never inside build/assets, all of which is published. */
const recordOf = (cache, output) => join(cache, `${basename(output)}.inputs`);

function fresh(root, cache, { output }, lockfile) {
  const record = recordOf(cache, output);
  if (!existsSync(record) || !existsSync(join(cache, output))) return false;
  const last = JSON.parse(readFileSync(record, 'utf8'));
  return last.lockfile === lockfile && last.fingerprint === fingerprint(root, last.inputs);
}

function fingerprint(root, paths) {
  return paths
    .map((path) => {
      const file = statSync(join(root, path), { throwIfNoEntry: false });
      return file ? `${file.size}@${file.mtimeMs}` : 'gone';
    })
    .join(' ');
}
