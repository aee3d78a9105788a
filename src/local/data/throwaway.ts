/** Clusters that are not kept. */

import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { refuseContextFlags } from '../flags/context.ts';
import type { ParsedFlags } from '../flags/group.ts';
import { parseFlags } from '../flags/parse.ts';
import { type Options, parseOptions } from '../options.ts';
import { startReaper } from '../platform/children.ts';
import { removeFolder } from '../platform/files.ts';

/** The folder is removed afterwards, even if this process is killed. */
export async function withTemporaryFolder<T>(use: (folder: string) => Promise<T>): Promise<T> {
  const folder = mkdtempSync(resolve(tmpdir(), 'gunwale-'));
  const reaper = startReaper(folder);
  try {
    return await use(folder);
  } finally {
    removeFolder(folder);
    reaper.end();
  }
}

/** The options of a cluster on a free port, whose data is below `folder` unless the flags name a place. */
export function throwawayOptions(flags: readonly string[], folder: string): Options {
  const parsed = parseFlags(flags);
  refuseContextFlags(parsed);
  return {
    ...parseOptions(['--port=0', ...dataFlags(parsed, folder), ...flags]),
    isTemporary: !('data' in parsed.given),
  };
}

/** Flags that put the data below `folder`, unless the user chose a place. One replica starts sooner and needs less memory. */
export function dataFlags({ given }: ParsedFlags, folder: string): string[] {
  if ('data' in given) return [];
  const hasLayout = 'replicas' in given || 'processes' in given;
  return [`--data=${join(folder, 'gunwale')}`, ...(hasLayout ? [] : ['--replicas=1'])];
}
