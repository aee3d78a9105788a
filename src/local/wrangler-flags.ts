/** Reads the flags of the `wrangler dev` that runs this process. wrangler passes none of them to its build command. */
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { parseArgs } from 'node:util';

/** A shell, and perhaps a version manager's shim, stand between wrangler and this process. */
const MAX_ANCESTORS = 4;
const WITH_VALUE = ['port', 'ip', 'env-file', 'https-cert-path', 'local-protocol'] as const;

export type WranglerFlags = Partial<Record<(typeof WITH_VALUE)[number], string>> & { remote?: boolean | string };

/** Empty if wrangler was called through its API. */
export function wranglerFlags(): WranglerFlags {
  for (let pid = process.ppid, level = 0; pid > 0 && level < MAX_ANCESTORS; level++) {
    const { parent, args } = processInfo(pid);
    if (args.some((arg) => arg.endsWith('wrangler-dist/cli.js'))) return parseFlags(args);
    pid = parent;
  }
  return {};
}

function parseFlags(args: string[]): WranglerFlags {
  const options = Object.fromEntries(WITH_VALUE.map((name) => [name, { type: 'string' as const }]));
  return parseArgs({ args, strict: false, options: { ...options, remote: { type: 'boolean', short: 'r' } } }).values;
}

function processInfo(pid: number): { parent: number; args: string[] } {
  if (existsSync(`/proc/${pid}/cmdline`)) {
    const parent = /^PPid:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1];
    return { parent: Number(parent), args: readFileSync(`/proc/${pid}/cmdline`, 'utf8').split('\0') };
  }
  const line = execFileSync('ps', ['-ww', '-o', 'ppid=', '-o', 'args=', '-p', String(pid)], { encoding: 'utf8' });
  const [parent, ...args] = line.trim().split(/\s+/);
  return { parent: Number(parent), args };
}
