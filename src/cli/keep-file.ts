import { constants, copyFileSync, linkSync } from 'node:fs';
import { say } from './output.ts';

/** Gives a file that is about to be replaced by a rename a second name, `PATH.kept-N`, and returns it. */
export function keepFile(path: string): string {
  for (let number = 1; ; number++) {
    const kept = `${path}.kept-${number}`;
    try {
      linkOrCopy(path, kept);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'EEXIST') continue;
      throw error;
    }
    say(`The earlier file is kept as ${kept}.`);
    return kept;
  }
}

/** Fails if `to` exists. Some file systems have no hard links. */
function linkOrCopy(from: string, to: string): void {
  try {
    linkSync(from, to);
  } catch {
    copyFileSync(from, to, constants.COPYFILE_EXCL);
  }
}
