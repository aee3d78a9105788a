import { appendFileSync } from 'node:fs';
import type { Reporter, SerializedError, TestCase, TestModule } from 'vitest/node';
import { type FileTiming, TIMINGS_VARIABLE } from './progress.ts';
import { closingLines, inSuite, type Result, result, sum } from './result.ts';

/** Ends vitest's output with the closing lines that the runner reads, and tells the runner how long each file took. */
export default class ClosingLinesReporter implements Reporter {
  readonly #log = process.env[TIMINGS_VARIABLE];
  #total = 0;

  onTestRunStart(files: readonly unknown[]): void {
    this.#total = files.length;
    // A test that starts vitest itself must not add to this suite's log.
    delete process.env[TIMINGS_VARIABLE];
  }

  onTestModuleEnd(module: TestModule): void {
    const { duration, collectDuration } = module.diagnostic();
    const seconds = (collectDuration + duration) / 1000;
    const timing: FileTiming = { file: module.relativeModuleId, seconds, total: this.#total };
    if (this.#log !== undefined) appendFileSync(this.#log, `${JSON.stringify(timing)}\n`);
  }

  onTestRunEnd(modules: readonly TestModule[], unhandled: readonly SerializedError[]): void {
    const errors = result({ failures: unhandled.map(({ message }) => `unhandled error: ${message}`) });
    process.stdout.write(`\n${closingLines(sum([...modules.map(moduleResult), errors]))}\n`);
  }
}

function moduleResult(module: TestModule): Result {
  const hookErrors = [module, ...module.children.allSuites()].flatMap((suite) => suite.errors());
  const hooks = result({ failures: hookErrors.map(({ message }) => message.slice(0, 200)) });
  return inSuite(module.relativeModuleId, sum([hooks, ...[...module.children.allTests()].map(testResult)]));
}

function testResult(test: TestCase): Result {
  const { state, errors = [] } = test.result();
  const retried = Array<string>(test.diagnostic()?.retryCount ?? 0).fill(test.fullName);
  if (state === 'skipped') return result({ skipped: [test.fullName] });
  if (state === 'passed') return result({ passed: 1, retried });
  const cause = errors.slice(0, 1).map(({ message }) => message.replace(/\s+/g, ' ').slice(0, 300));
  return result({ failures: [[test.fullName, ...cause].join(': ')], retried });
}
