import { existsSync } from 'node:fs';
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
