import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import type { Requirement } from './requirements.ts';

const NAMES = ['chromium', 'chromium-browser', 'google-chrome'];

/** `$CHROMIUM`, or the first such browser on PATH. Playwright downloads none. */
export function chromiumPath(): string | undefined {
  const { CHROMIUM } = process.env;
  if (CHROMIUM) return existsSync(CHROMIUM) ? CHROMIUM : undefined;
  const find = (name: string) =>
    spawnSync('sh', ['-c', 'command -v "$1"', 'sh', name], { encoding: 'utf8' }).stdout.trim();
  return NAMES.map(find).find(Boolean);
}

export const chromium: Requirement = {
  name: 'chromium on PATH, or $CHROMIUM',
  met: () => chromiumPath() !== undefined,
};
