/**
 * A suite's TMPDIR, in memory. A server commits with fsync on its only thread, so a suite that unpacks or compiles
 * beside it on the same disk can stall it for longer than its timeouts.
 */
import { accessSync, constants, mkdtempSync, readdirSync, rmSync, statfsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const SHARED_MEMORY = '/dev/shm';
const NEEDED_BYTES = 2 * 2 ** 30;

export interface TemporaryFolder extends Disposable {
  env: { TMPDIR: string };
  /** Leaves the folder in place if it holds files, such as a failed suite's logs. Returns whether it does. */
  keep(): boolean;
}

/** Undefined if `parent` is missing, too small, or does not allow programs, which tests write there. */
export function memoryFolder(
  parent: string = SHARED_MEMORY,
  neededBytes: number = NEEDED_BYTES,
): TemporaryFolder | undefined {
  let folder: string | undefined;
  const remove = (): void => {
    process.off('exit', remove);
    if (folder !== undefined) rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
  };
  try {
    const { bavail, bsize } = statfsSync(parent);
    if (bavail * bsize < neededBytes) return undefined;
    folder = mkdtempSync(join(parent, 'gw-'));
    const program = join(folder, 'program');
    writeFileSync(program, '', { mode: 0o755 });
    accessSync(program, constants.X_OK);
    rmSync(program);
  } catch {
    remove();
    return undefined;
  }
  process.on('exit', remove);
  const keep = (): boolean => {
    if (folder !== undefined && readdirSync(folder).length > 0) folder = undefined;
    return folder === undefined;
  };
  return { env: { TMPDIR: folder }, keep, [Symbol.dispose]: remove };
}
