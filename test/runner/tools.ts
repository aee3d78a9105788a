import { join } from 'node:path';
import { nodeModules } from '../../src/local/project.ts';
import { run } from '../../src/local/tools.ts';

/** How many tests of a suite passed and failed. */
export interface Tally {
  passed: number;
  failed: number;
}

/** Runs a script of an installed package in this Node.js, as one test. */
export async function runTool(title: string, script: string, args: string[]): Promise<Tally> {
  say(`${title} …`);
  const code = await run(process.execPath, [join(nodeModules, script), ...args]);
  return code === 0 ? { passed: 1, failed: 0 } : { passed: 0, failed: 1 };
}

/** One line of progress. */
export function say(line: string): void {
  process.stdout.write(`${line}\n`);
}
