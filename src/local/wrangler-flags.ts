/** Reads the flags of the `wrangler dev` that runs this process. wrangler passes none of them to its build command. */

import { parseArgs } from 'node:util';
import { processInfo } from './platform/process-info.ts';

/** A shell, and perhaps a version manager's shim, stand between wrangler and this process. */
const MAX_ANCESTORS = 4;
const WITH_VALUE = ['port', 'ip', 'env-file', 'https-cert-path', 'local-protocol'] as const;

export type WranglerFlags = Partial<Record<(typeof WITH_VALUE)[number], string>> & { remote?: boolean | string };

/** Empty if wrangler was called through its API. Rejects if processes cannot be read. */
export async function wranglerFlags(): Promise<WranglerFlags> {
  for (let pid = process.ppid, level = 0; pid > 0 && level < MAX_ANCESTORS; level++) {
    const { parent, args } = await processInfo.invocation(pid);
    if (args.some((arg) => /wrangler-dist[\\/]cli\.js$/.test(arg))) return parseFlags(args);
    pid = parent;
  }
  return {};
}

function parseFlags(args: string[]): WranglerFlags {
  const options = Object.fromEntries(WITH_VALUE.map((name) => [name, { type: 'string' as const }]));
  return parseArgs({ args, strict: false, options: { ...options, remote: { type: 'boolean', short: 'r' } } }).values;
}
