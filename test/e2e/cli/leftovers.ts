import { readdirSync, readlinkSync } from 'node:fs';
import { expect } from 'vitest';

function workingFolderOf(pid: string): string | undefined {
  try {
    return readlinkSync(`/proc/${pid}/cwd`);
  } catch {
    return undefined;
  }
}

/** Waits until `folder` is empty and no process runs in it. Linux only. */
export async function expectNoTrace(folder: string): Promise<void> {
  const traces = (): string[] => [
    ...readdirSync(folder),
    ...readdirSync('/proc').filter((pid) => workingFolderOf(pid) === folder),
  ];
  await expect.poll(traces, { timeout: 60_000 }).toEqual([]);
}
