import { appendFileSync, existsSync, mkdirSync, readFileSync, renameSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { UsageError } from './usage.ts';

/** The text of a file that a flag names; `what` is how the refusal calls it. Throws UsageError where it cannot be read. */
export function readGiven(what: string, path: string): string {
  if (!statSync(path, { throwIfNoEntry: false })?.isFile()) throw new UsageError(`The ${what} ${path} cannot be read.`);
  return decodeText(readFileSync(path));
}

/** Drops a byte order mark, and reads the UTF-16 that Windows tools write. */
function decodeText(bytes: Buffer): string {
  const encodings: Record<string, string> = { fffe: 'utf-16le', feff: 'utf-16be' };
  return new TextDecoder(encodings[bytes.toString('hex', 0, 2)]).decode(bytes);
}

/** PEM certificates of a file that a flag names. Throws UsageError where it cannot be read or holds none. */
export function readCertificates(what: string, path: string): string {
  const pem = readGiven(what, path);
  if (!pem.includes('-----BEGIN CERTIFICATE-----'))
    throw new UsageError(`The ${what} ${path} holds no PEM certificate.`);
  return pem;
}

/**
 * The text of a file that a flag names, so that a wrong one fails the start; empty without a path. `check` throws with the
 * reason. Throws UsageError.
 */
export function readChecked(what: string, path: string | undefined, check: (text: string) => unknown): string {
  if (path === undefined) return '';
  const text = readGiven(what, path);
  try {
    check(text);
  } catch (error) {
    throw new UsageError(`The ${what} ${path} is wrong: ${(error as Error).message}`);
  }
  return text;
}

/** Writes a file that only its owner may read, in one step: a crash leaves the old content or the new. */
export function writePrivately(path: string, content: string, { flush = false } = {}): void {
  const temporary = `${path}.${process.pid}.new`;
  writeFileSync(temporary, content, { mode: 0o600, flush });
  renameSync(temporary, path);
}

export const IGNORE_FILE = '.gitignore';

/** Creates a private folder for keys and data that git, npm and Biome skip, wherever it is. */
export function markDataFolder(folder: string): void {
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const path = join(folder, IGNORE_FILE);
  if (!existsSync(path)) writeFileSync(path, '*\n');
  else if (!/^\*\r?$/m.test(readFileSync(path, 'utf8'))) appendFileSync(path, '\n*\n');
}
