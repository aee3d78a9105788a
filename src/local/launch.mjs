// Starts the bundled `gunwale` command from any supported Node.js. A checkout is installed and built first.
import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';

const OLDEST_NODE = 20;
const major = Number(process.versions.node.split('.')[0]);

export const root = fileURLToPath(new URL('../..', import.meta.url));
export const PROGRAM = join(root, 'build/local.mjs');

/** Runs a command. An older Node.js continues in 24, for wrangler, type stripping and HTTP/2. */
export async function launch(args) {
  if (major < OLDEST_NODE) fail(`Node.js ${OLDEST_NODE} or newer is needed, this is ${process.version}.`);
  await update();
  if (!existsSync(PROGRAM))
    fail('This package was packed without its prepare script: reinstall it with scripts allowed.');
  await continueIn(major >= 24 ? undefined : nodeBinary(args[0]), [PROGRAM, ...args]);
}

/** Installs and builds what is out of date. The packed package has no build script, and is never written to. */
export async function update(outputs) {
  if (!existsSync(join(root, 'src/local/build/build.mjs'))) return;
  const say = (line) => process.stderr.write(`${line}\n`);
  try {
    await (await import('./build/install.mjs')).install(root, say);
    await (await import('./build/build.mjs')).build(root, say, outputs);
  } catch (error) {
    fail(error.message);
  }
}

/** The binary of the `node` package; undefined if it is missing and the command can do without. */
function nodeBinary(command) {
  const binary = join(createRequire(import.meta.url).resolve('node/package.json'), '../bin/node');
  if (existsSync(binary)) return binary;
  if (command === 'script' || (major < 22 && ['dev', 'deploy', 'destroy', 'login', 'agent'].includes(command)))
    fail(
      'The Node.js 24 binary is missing, npm ran no install scripts: npm rebuild node --ignore-scripts=false gets it.',
    );
  return undefined;
}

/** Runs the bundled program here, or in a child that ends when this process does (its IPC channel closes). */
export function continueIn(binary, argv) {
  if (binary === undefined) {
    process.argv = [process.argv[0], ...argv];
    return import(pathToFileURL(argv[0]).href);
  }
  const child = spawn(binary, [...process.execArgv, ...argv], {
    stdio: ['inherit', 'inherit', 'inherit', 'ipc'],
    cwd: process.cwd(),
  });
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => child.kill(signal));
  child.on('error', (error) => fail(`${binary}: ${error.message}`));
  child.on('exit', (code, signal) => {
    process.exitCode = code ?? (signal === 'SIGINT' ? 130 : 1);
    child.channel?.unref();
  });
  return child;
}

export function fail(reason) {
  process.stderr.write(`gunwale: ${reason}\n`);
  process.exit(1);
}
