/** Keeps each test's outcome in a file, so that a run can be resumed. */
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { CHECKOUT } from '../../runner/execute.ts';
import { codeVersion } from '../../runner/history.ts';
import type { Verdict } from './verdict.ts';

export interface Outcome extends Verdict {
  /** The failure of the first attempt, if the second passed. */
  retriedAfter?: string;
  remark?: string;
}

interface Recorded extends Outcome {
  seconds: number;
  commit: string;
}

const COMMIT: string = codeVersion(CHECKOUT) ?? '';

/** `isStale` marks an outcome that was recorded on other code. */
export async function resumable(
  file: string,
  resume: boolean,
  run: () => Promise<Outcome>,
): Promise<Recorded & { isStale?: boolean }> {
  if (resume && existsSync(file)) {
    const recorded = JSON.parse(readFileSync(file, 'utf8')) as Recorded;
    return { ...recorded, isStale: recorded.commit !== COMMIT };
  }
  rmSync(file, { force: true });
  const started = performance.now();
  const recorded = { ...(await run()), seconds: Math.round((performance.now() - started) / 1000), commit: COMMIT };
  writeFileSync(file, JSON.stringify(recorded));
  return recorded;
}
