import { existsSync } from 'node:fs';
import { findProgram } from './find-program.ts';
import type { Requirement } from './requirements.ts';

const NAMES = ['chromium', 'chromium-browser', 'google-chrome'];

/** `$CHROMIUM`, or the first such browser on PATH. Playwright downloads none. */
export function chromiumPath(): string | undefined {
  const { CHROMIUM } = process.env;
  if (CHROMIUM) return existsSync(CHROMIUM) ? CHROMIUM : undefined;
  return NAMES.map((name) => findProgram(name)).find(Boolean);
}

export const chromium: Requirement = {
  name: 'chromium on PATH, or $CHROMIUM',
  programs: NAMES,
  met: () => chromiumPath() !== undefined,
};
