import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { onTestFinished } from 'vitest';

/** A folder with the given files, by relative path, that is removed when the current test ends. */
export function temporaryFolder(files: Readonly<Record<string, string>> = {}): string {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), 'gunwale-')));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), text);
  }
  return folder;
}

let ofFile: string | undefined;

/** A folder that lasts until the current unit test file ends. */
export function fileFolder(): string {
  ofFile ??= mkdtempSync(join(tmpdir(), 'gunwale-'));
  return ofFile;
}

export function removeFileFolder(): void {
  if (ofFile !== undefined) rmSync(ofFile, { recursive: true, force: true });
  ofFile = undefined;
}
