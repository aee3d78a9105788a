import { expect, onTestFinished, test, vi } from 'vitest';
import { SPENDING_LIMIT } from '../../../../src/protocol/spending-limit.ts';
import { testApp } from '../../../support/app.ts';

test('at the spending limit, a request gets a 503 that says so', async () => {
  // The isolate remembers the limit for some seconds, which must have passed for the next test.
  vi.setSystemTime(Date.now() - 3_600_000);
  onTestFinished(() => void vi.useRealTimers());
  const { call, keyspace } = await testApp();
  vi.spyOn(keyspace, 'list').mockRejectedValue(new Error("Exceeded the account's spending limit"));
  const { body } = await call('GET', '/api/v1/configmaps');
  expect(body).toMatchObject({
    code: 503,
    message: SPENDING_LIMIT,
    details: { causes: [{ reason: 'SpendingLimit' }] },
  });
});
