// Starts the bundled `gunwale` command from any supported Node.js. A checkout is installed and built first.

import { spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { forwardSignals } from './platform/system.mjs';
import {
  findNode,
  isCurrentNode,
  isNodeAtLeast,
  OLDEST_RUNTIME,
  requireNode,
  supportsProxies,
} from './private-node.mjs';

const OLDEST_NODE = '20';
/** They may run wrangler. */
const WRANGLER_COMMANDS = ['dev', 'deploy', 'destroy', 'login', 'root-key'];
/** They connect to no deployment. */
const LOCAL_COMMAND = /^(start|run|envtest|defrag|egress|version|completion|context|__complete|-)/;

export const root = fileURLToPath(new URL('../..', import.meta.url));
export const PROGRAM = join(root, 'build/local.mjs');
/** The packed package has no build script. */
export const isCheckout = existsSync(join(root, 'src/local/build/build.mjs'));

/** Runs a command. An older Node.js continues in a private one, which is installed if the command cannot do without. */
export async function launch(args) {
  if (!isNodeAtLeast(OLDEST_NODE)) fail(`Node.js ${OLDEST_NODE} or newer is needed, this is ${process.version}.`);
  await update();
  if (!existsSync(PROGRAM))
    fail('This package was packed without its prepare script: reinstall it with scripts allowed.');
  await continueIn(findNode(root) ?? (await requiredNode(args)), [PROGRAM, ...args]);
}

/** Installs and builds what is out of date. The packed package is never written to. */
export async function update(outputs) {
  if (!isCheckout) return;
  const say = (line) => process.stderr.write(`${line}\n`);
  try {
    await (await import('./build/install.mjs')).install(root, say);
    await (await import('./build/build.mjs')).build(root, say, outputs);
  } catch (error) {
    fail(error.message);
  }
}

/**
 * What this Node.js is too old for, if the command needs it.
 * @param {string[]} args
 * @returns {string | undefined}
 */
function missingFeature([command = '--help', ...rest]) {
  if (!isNodeAtLeast(OLDEST_RUNTIME)) return 'Gunwale';
  if (command === 'script' && !isCurrentNode) return 'This script';
  if (LOCAL_COMMAND.test(command) || rest.includes('--help') || rest.includes('--help-all')) return undefined;
  if (!supportsProxies && (process.env.HTTPS_PROXY || process.env.https_proxy)) return 'HTTPS_PROXY';
  if (!isNodeAtLeast('22.13') && rest.some((arg) => arg.startsWith('--from-kubeconfig'))) return '--from-kubeconfig';
  return !isNodeAtLeast('22.19') && WRANGLER_COMMANDS.includes(command) ? 'wrangler' : undefined;
}

/**
 * @param {string[]} args
 * @returns {Promise<string | undefined>}
 */
async function requiredNode(args) {
  const feature = missingFeature(args);
  if (feature === undefined) return undefined;
  return requireNode(feature).catch(({ message }) => fail(message));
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
  forwardSignals(child);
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
