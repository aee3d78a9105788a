import {
  appendFileSync,
  createReadStream,
  createWriteStream,
  existsSync,
  mkdirSync,
  renameSync,
  rmSync,
  statSync,
} from 'node:fs';
import { dirname } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { createGzip } from 'node:zlib';

/** Each limit may be infinite. */
export interface Rotation {
  maxBytes: number;
  maxBackups: number;
  maxAgeMs: number;
  compress: boolean;
}

const PRIVATE = { mode: 0o600 };

/** Returns a function that appends in call order. Throws if the file cannot be written. */
export function rotatingFile(path: string, rotation: Rotation): (data: Buffer) => Promise<void> {
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
  // Opening a pipe would wait for its reader.
  if (!statSync(path, { throwIfNoEntry: false })?.isFIFO()) appendFileSync(path, '', PRIVATE);
  prune(path, rotation);
  const append = async (data: Buffer): Promise<void> => {
    const stats = statSync(path, { throwIfNoEntry: false });
    if (stats?.isFile() && stats.size > 0 && stats.size + data.length > rotation.maxBytes) await rotate(path, rotation);
    appendFileSync(path, data, PRIVATE);
  };
  let last = Promise.resolve();
  return (data) => {
    const next = (): Promise<void> => append(data);
    last = last.then(next, next);
    return last;
  };
}

/** `FILE.1`, `FILE.2.gz` and so on up to the first gap, oldest first. */
function backupsOf(path: string): { file: string; index: number; suffix: string }[] {
  const backups: ReturnType<typeof backupsOf> = [];
  for (let index = 1; ; index++) {
    const found = ['', '.gz']
      .map((suffix) => ({ file: `${path}.${index}${suffix}`, index, suffix }))
      .filter(({ file }) => existsSync(file));
    if (found.length === 0) return backups;
    backups.unshift(...found);
  }
}

function prune(path: string, { maxBackups, maxAgeMs }: Rotation): void {
  for (const { file, index } of backupsOf(path))
    if (index > maxBackups || Date.now() - statSync(file).mtimeMs > maxAgeMs) rmSync(file);
}

async function rotate(path: string, rotation: Rotation): Promise<void> {
  for (const { file, index, suffix } of backupsOf(path)) renameSync(file, `${path}.${index + 1}${suffix}`);
  const newest = `${path}.1`;
  renameSync(path, newest);
  if (rotation.compress) {
    await pipeline(createReadStream(newest), createGzip(), createWriteStream(`${newest}.gz`, PRIVATE));
    rmSync(newest);
  }
  prune(path, rotation);
}
