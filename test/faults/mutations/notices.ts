/** The `seeds.json` beside the patches: which test notices each. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

export const MUTATIONS = 'test/faults/mutations';
export const RIG_MUTATIONS = `${MUTATIONS}/rig`;

/** The test that noticed a mutation: without a seed the name of a unit test. */
export interface Notice {
  seed?: number;
  /** `storage` if absent. */
  scenario?: string | undefined;
  by: string;
}

export const readNotices = (folder: string): Record<string, Notice> =>
  JSON.parse(readFileSync(join(folder, 'seeds.json'), 'utf8'));

/** The test file that a notice names. */
export function fileOf(notice: Notice | undefined): string | undefined {
  return notice === undefined || notice.seed !== undefined ? undefined : notice.by.slice(0, notice.by.indexOf(' > '));
}
