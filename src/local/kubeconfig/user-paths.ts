/** Where the user's kubeconfig files are, by the rules of kubectl and kind, and how they are encoded. */

import { existsSync, readlinkSync, realpathSync, statSync } from 'node:fs';
import { homedir } from 'node:os';
import { basename, delimiter, dirname, join, resolve } from 'node:path';
import { attempt } from '../attempt.ts';
import { isWindows } from '../platform/system.mjs';

/** As in Linux. */
const MAX_LINKS = 40;

/** The file behind a path, also if a link leads to one that does not exist yet. */
export function followLinks(path: string, hops = 0): string {
  const folder = attempt(() => realpathSync(dirname(path))) ?? resolve(dirname(path));
  const link = hops < MAX_LINKS ? attempt(() => readlinkSync(path)) : undefined;
  return link === undefined ? join(folder, basename(path)) : followLinks(resolve(folder, link), hops + 1);
}

/** On Windows, the first home folder that has a kubeconfig counts, and otherwise the first that exists. */
function homeKubeconfig(): string {
  const { HOME, HOMEDRIVE, HOMEPATH, USERPROFILE } = process.env;
  const fileIn = (home: string): string => join(home, '.kube', 'config');
  const onDrive = HOMEDRIVE && HOMEPATH && HOMEDRIVE + HOMEPATH;
  const home =
    isWindows &&
    ([HOME, onDrive, USERPROFILE].find((folder) => folder && existsSync(fileIn(folder))) ??
      [HOME, USERPROFILE, onDrive].find((folder) => folder && existsSync(folder)));
  return fileIn(home || homedir());
}

/** The entries of a list such as KUBECONFIG, without empty ones and second names of a file. */
export function pathsIn(list: string): string[] {
  const paths = list.split(delimiter).filter(Boolean);
  const targets = paths.map((path) => followLinks(path));
  return paths.filter((_, index) => targets.indexOf(targets[index]!) === index).map((path) => resolve(path));
}

/** In order of precedence. They need not exist. Devices, pipes and folders are left out. */
export function userKubeconfigs(): string[] {
  const listed = pathsIn(process.env.KUBECONFIG ?? '');
  return (listed.length > 0 ? listed : [homeKubeconfig()]).filter(
    (path) => !existsSync(path) || statSync(path).isFile(),
  );
}

export interface Encoded {
  /** Without a byte order mark. Its lines end with LF, the last one too. */
  text: string;
  /** Gives an edited text the encoding and the line ends of the original. */
  encode(text: string): Buffer;
}

/** Throws if the bytes are neither UTF-8, nor UTF-16 with a byte order mark. */
export function decode(bytes: Buffer): Encoded {
  const encoding = { fffe: 'utf-16le', feff: 'utf-16be' }[bytes.toString('hex', 0, 2)] ?? 'utf-8';
  const whole = new TextDecoder(encoding, { fatal: true, ignoreBOM: true }).decode(bytes);
  const mark = whole.startsWith('\ufeff') ? '\ufeff' : '';
  const first = /\r\n?|\n/.exec(whole)?.[0] ?? '\n';
  // Mixed line ends stay as they are.
  const end = /[\r\n]/.test(whole.replaceAll(first, '')) ? '\n' : first;
  const text = whole.slice(mark.length).replaceAll(end, '\n');
  return {
    text: text === '' || text.endsWith('\n') ? text : `${text}\n`,
    encode(edited) {
      const encoded = Buffer.from(mark + edited.replaceAll('\n', end), encoding === 'utf-8' ? 'utf8' : 'utf16le');
      return encoding === 'utf-16be' ? encoded.swap16() : encoded;
    },
  };
}
