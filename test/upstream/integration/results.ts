/** Keeps each test's outcome in a file, so that a run can be resumed. */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { CHECKOUT } from '../../runner/execute.ts';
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

const COMMIT = spawnSync('git', ['rev-parse', 'HEAD'], { cwd: CHECKOUT, encoding: 'utf8' }).stdout?.trim() ?? '';

/** `isStale` marks an outcome that was recorded at another commit. */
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
