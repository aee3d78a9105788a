import {
  appendFileSync,
  closeSync,
  existsSync,
  fstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  readSync,
  renameSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { getSystemErrorMap } from 'node:util';
import { parseTokenFile, tokenFileWarnings } from '../../apiserver/config/authn/token-file.ts';
import { pemBlocks } from '../../util/pem.ts';
import { dropInheritedAccess } from '../platform/files.ts';
import { isFileContents, UsageError } from '../usage.ts';
import { versionOf } from './versions.ts';

const MAX_MEBIBYTES = 32;
/** Contents of pipes, which can be read only once. */
const drained = new Map<string, Buffer>();
const MAX_FINDINGS = 20;
const warned = new Set<string>();

/** The text of a file that a flag names; `what` is its name in the error. Throws UsageError where it cannot be read. */
export function readGiven(what: string, path: string, unreadable: typeof unreadableFile = unreadableFile): string {
  return versionOf(path, () => {
    let text: string;
    try {
      text = decodeText(drained.get(path) ?? readBounded(path));
    } catch (error) {
      throw unreadable(what, path, error);
    }
    if (text.includes('\0'))
      throw new UsageError(`The ${what} ${path} is not text in UTF-8, or in UTF-16 with a byte order mark.`);
    const line = text.split('\n').findIndex((content) => content.includes('\ufffd')) + 1;
    if (line > 0) warn(what, path, `line ${line}: invalid bytes are read as U+FFFD; save the file as UTF-8`);
    return text;
  });
}

/** Like `readGiven`, for a file that holds a secret of one line. */
export const readSecret = (what: string, path: string): string => readGiven(what, path, unreadableSecret);

function unreadableFile(what: string, path: string, error: unknown): UsageError {
  if (isFileContents(path)) return new UsageError(`The ${what} must be the name of a file, not its contents.`);
  return new UsageError(`The ${what} ${path} cannot be read: ${reasonOf(error as NodeJS.ErrnoException)}.`);
}

/** A secret of one line looks like a name, so the error shows `path` only if it exists. */
export function unreadableSecret(what: string, path: string, error: unknown): UsageError {
  if (existsSync(path)) return unreadableFile(what, path, error);
  return new UsageError(
    `The ${what} cannot be read: ${reasonOf(error as NodeJS.ErrnoException)}. Its name is not shown, in case you passed the file's contents.`,
  );
}

function reasonOf({ code, errno = 0, message }: NodeJS.ErrnoException): string {
  return code === 'EISDIR' ? 'it is a directory' : (getSystemErrorMap().get(errno)?.[1] ?? message);
}

function readBounded(path: string): Buffer {
  const file = openSync(path, 'r');
  try {
    const chunks: Buffer[] = [];
    const buffer = Buffer.allocUnsafe(1 << 16);
    let total = 0;
    for (let length = readSync(file, buffer); length > 0; length = readSync(file, buffer)) {
      total += length;
      if (total > MAX_MEBIBYTES << 20) throw new Error(`it is larger than ${MAX_MEBIBYTES} MiB`);
      chunks.push(Buffer.from(buffer.subarray(0, length)));
    }
    const bytes = Buffer.concat(chunks);
    if (!fstatSync(file).isFile()) drained.set(path, bytes);
    return bytes;
  } finally {
    closeSync(file);
  }
}

/** Drops a byte order mark, reads the UTF-16 that Windows tools write, and turns CR-only line ends into LF. */
function decodeText(bytes: Buffer): string {
  const encodings: Record<string, string> = { fffe: 'utf-16le', feff: 'utf-16be' };
  const text = new TextDecoder(encodings[bytes.toString('hex', 0, 2)]).decode(bytes);
  return text.includes('\n') ? text : text.replaceAll('\r', '\n');
}

/** Prints each warning once, although settings are computed again on every reload. */
export function warn(what: string, path: string, finding: string): void {
  const message = `Warning: ${what} ${path}, ${finding}.`;
  if (!warned.has(message)) console.warn(message);
  warned.add(message);
}

/** The text of a token file, empty without a path. Warns of likely mistakes. Throws UsageError. */
export function readTokenFile(path: string | undefined): string {
  if (path === undefined) return '';
  // A line of the file has commas, which a name seldom has.
  const text = (path.includes(',') ? readSecret : readGiven)('token file', path);
  parseFile('token file', path, () => parseTokenFile(text));
  const findings = tokenFileWarnings(text);
  for (const finding of findings.slice(0, MAX_FINDINGS)) warn('token file', path, finding);
  if (findings.length > MAX_FINDINGS) warn('token file', path, `and ${findings.length - MAX_FINDINGS} more warnings`);
  return text;
}

/** PEM certificates of a file that a flag names. Throws UsageError where it cannot be read or holds none. */
export function readCertificates(what: string, path: string): string {
  const pem = readGiven(what, path);
  if (!pem.includes('-----BEGIN CERTIFICATE-----'))
    throw new UsageError(`The ${what} ${path} holds no PEM certificate.`);
  // CA bundles are published in ConfigMaps.
  return pem
    .split(/(?=-----BEGIN )/)
    .map(withoutPrivateKey)
    .join('');
}

/** A text that may start with a PEM block. A key without its end takes all the text with it. */
function withoutPrivateKey(text: string): string {
  if (!/^-----BEGIN [A-Z ]*PRIVATE KEY-----/.test(text)) return text;
  return text.slice(pemBlocks(text)[0]?.text.length ?? text.length).trimStart();
}

/**
 * The text of a file that a flag names, so that a wrong one fails the start; empty without a path. `check` throws with the
 * reason. Throws UsageError.
 */
export function readChecked(what: string, path: string | undefined, check: (text: string) => unknown): string {
  if (path === undefined) return '';
  return readParsed(what, path, (text) => {
    check(text);
    return text;
  });
}

export const wrongFile = (what: string, path: string, why: string): UsageError =>
  new UsageError(`The ${what} ${path} is wrong: ${why}`);

/** What `parse` makes of a file that a flag names; it throws with the reason. Throws UsageError. */
export function readParsed<T>(what: string, path: string, parse: (text: string) => T): T {
  const text = readGiven(what, path);
  return parseFile(what, path, () => parse(text));
}

function parseFile<T>(what: string, path: string, parse: () => T): T {
  try {
    return parse();
  } catch (error) {
    throw wrongFile(what, path, (error as Error).message);
  }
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
  if (readdirSync(folder).length === 0) dropInheritedAccess(folder);
  const path = join(folder, IGNORE_FILE);
  if (!existsSync(path)) writeFileSync(path, '*\n');
  else if (!/^\*\r?$/m.test(readFileSync(path, 'utf8'))) appendFileSync(path, '\n*\n');
}
