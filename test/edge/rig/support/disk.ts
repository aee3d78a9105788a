import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Rig } from '../rig.ts';

/** Counts a database and its write-ahead log as one. */
export function databasesWith(rig: Rig, text: string): number {
  const files = readdirSync(rig.data, { recursive: true, encoding: 'utf8' }).filter((file) => file.endsWith('.sqlite'));
  return files.filter((file) => [`${file}-wal`, file].some((part) => contains(join(rig.data, part), text))).length;
}

function contains(file: string, text: string): boolean {
  try {
    return readFileSync(file).includes(text);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return false;
    throw error;
  }
}
