/** The guards of the product, each with an edit that disables it and the test of `npm test` that then fails. */
import { globSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Edit } from '../edits/edit.ts';

const GUARDS = 'test/faults/mutations/guards';

export interface Guard extends Edit {
  /** What the guard ensures. */
  guard: string;
  /** `FILE > SUITE > TEST`, as vitest prints it. */
  test: string;
}

/** Each file in `guards/` exports the guards of one area, and gives it its name. */
export async function readGuards(root: string): Promise<(Guard & { area: string })[]> {
  const areas = globSync('*.ts', { cwd: join(root, GUARDS) })
    .sort()
    .map(async (file) => {
      const { guards }: { guards: Guard[] } = await import(pathToFileURL(join(root, GUARDS, file)).href);
      return guards.map((guard) => ({ ...guard, area: file.replace(/\.ts$/, '') }));
    });
  return (await Promise.all(areas)).flat();
}

export const testFileOf = ({ test }: Guard): string => test.split(' > ')[0]!;
