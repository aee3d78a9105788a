import type { Reporter, SerializedError, TestCase, TestModule } from 'vitest/node';
import { closingLines, inSuite, type Result, result, sum } from './result.ts';

/** Ends vitest's output with the closing lines that the runner reads. */
export default class ClosingLinesReporter implements Reporter {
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
