import { expect, test } from 'vitest';
import { formatReport } from '../../../src/local/check.ts';

test("a reason cannot become a command of GitHub's runner", () => {
  const notReady = [{ kind: 'Pod', namespace: 'a', name: 'b', status: 'failed', causes: ['::error::a ##[error]b'] }];
  expect(formatReport({ notReady, warnings: [], ingresses: [] })).toContain('\n  \\u003a:error::a ##\\u005berror]b\n');
});
