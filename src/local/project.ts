import { existsSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const packageRoot = (folder: string): string =>
  existsSync(join(folder, 'wrangler.toml')) || folder === dirname(folder) ? folder : packageRoot(dirname(folder));

/** Folder of the checkout or installed package, whether this module runs bundled or from source. */
export const projectFolder = packageRoot(dirname(fileURLToPath(import.meta.url)));
/** Folder of the bundles. */
export const buildFolder = join(projectFolder, 'build');

/** Path of a file below the checkout. */
export function projectFile(...parts: string[]): string {
  return join(projectFolder, ...parts);
}

/** The standalone client has no package around it, so its build defines the files that it reads. */
declare const EMBEDDED_FILES: Record<string, string> | undefined;
const embedded = typeof EMBEDDED_FILES === 'undefined' ? undefined : EMBEDDED_FILES;

export const readProjectFile = (path: string): string => embedded?.[path] ?? readFileSync(projectFile(path), 'utf8');

/** The bundle of the `gunwale` command. */
export const programFile: string = embedded ? fileURLToPath(import.meta.url) : join(buildFolder, 'local.mjs');

/** The standalone client. */
export const clientFile: string = embedded ? programFile : join(buildFolder, 'assets', 'client', 'gunwale.cjs');
