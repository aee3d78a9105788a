// @ts-check
// The standalone client: one file that needs only Node.js.

import { createHash } from 'node:crypto';
import { copyFileSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { runNpm } from '../npm.mjs';
import { isInstalled } from './install.mjs';

const OUTPUT = 'assets/client/gunwale.cjs';
const ENTRY = 'src/cli/standalone.ts';
const EMBEDDED_FOLDERS = ['docs/examples/node', 'src/cli/host/image'];

/** @type {(root: string) => string[]} A checkout may have been copied without its manual. */
const embeddedFiles = (root) =>
  EMBEDDED_FOLDERS.filter((folder) => existsSync(join(root, folder))).flatMap((folder) =>
    readdirSync(join(root, folder)).map((name) => `${folder}/${name}`),
  );

/**
 * CommonJS, because every Node.js runs that from a file without an extension.
 * @param {string} root
 * @returns {import('esbuild').BuildOptions}
 */
function optionsOf(root) {
  const files = embeddedFiles(root).map((path) => [path, readFileSync(join(root, path), 'utf8')]);
  return {
    bundle: true,
    platform: 'node',
    target: 'node20',
    format: 'cjs',
    minify: true,
    // Node.js prints the line of an uncaught error.
    lineLimit: 500,
    banner: {
      js: "#!/usr/bin/env node\n'use strict';const ownUrl=require('node:url').pathToFileURL(__filename).href;",
    },
    define: {
      'import.meta.url': 'ownUrl',
      EMBEDDED_FILES: JSON.stringify(Object.fromEntries(files)),
      // `ws` would look for optional packages beside the file.
      'process.env.WS_NO_BUFFER_UTIL': 'true',
      'process.env.WS_NO_UTF_8_VALIDATE': 'true',
    },
  };
}

/** @type {(root: string, outputFiles: [import('esbuild').OutputFile]) => Uint8Array} */
function withChecksum(root, [{ contents }]) {
  mkdirSync(join(root, 'build', OUTPUT, '..'), { recursive: true });
  writeFileSync(
    join(root, 'build', `${OUTPUT}.sha256`),
    `${createHash('sha256').update(contents).digest('hex')}  gunwale.cjs\n`,
  );
  return contents;
}

/** @type {(root: string) => object} A product of build.mjs. */
export const clientProduct = (root) => ({
  output: OUTPUT,
  entry: ENTRY,
  options: { ...optionsOf(root), metafile: true, write: false },
  assemble: withChecksum,
  sources: [...embeddedFiles(root), 'src/local/build/client.mjs'],
});

/**
 * Installs only what the client is built from, in the versions of the lock file.
 * @param {string} root
 * @param {string} folder
 * @returns {Promise<string>} `folder`
 */
async function installClientPackages(root, folder) {
  const { dependencies, devDependencies } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  const { esbuild, 'core-js': polyfills } = devDependencies;
  const needed = { ...dependencies, workerd: undefined, wrangler: undefined, esbuild, 'core-js': polyfills };
  mkdirSync(folder);
  writeFileSync(join(folder, 'package.json'), JSON.stringify({ dependencies: needed }));
  copyFileSync(join(root, 'package-lock.json'), join(folder, 'package-lock.json'));
  await runNpm(folder, 'install', '--ignore-scripts', '--prefer-offline', '--package-lock');
  return folder;
}

/**
 * Builds the client from a checkout whose dependencies may be missing, and leaves the checkout as it is.
 * @param {string} root
 * @param {string} outfile
 * @returns {Promise<void>}
 */
export async function buildClientOnly(root, outfile) {
  const temporary = `${outfile}.packages`;
  try {
    const packages = isInstalled(root) ? root : await installClientPackages(root, temporary);
    const nodePaths = [join(packages, 'node_modules')];
    const requireInstalled = createRequire(join(packages, 'package.json'));
    requireInstalled('esbuild').buildSync({
      ...optionsOf(root),
      absWorkingDir: root,
      entryPoints: [ENTRY],
      nodePaths,
      outfile,
      logLevel: 'silent',
    });
  } finally {
    rmSync(temporary, { recursive: true, force: true });
  }
}
