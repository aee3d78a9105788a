import { expect, it } from 'vitest';
import { FlowControl, type Pass } from '../../../../src/apiserver/flowcontrol/index.ts';
import { FlowMetrics } from '../../../../src/apiserver/metrics/flow-metrics.ts';
import { FlowIndex, flowEntry } from '../../../../src/apiserver/policy/flow-schemas.ts';
import type { RequestInfo, TenantUid } from '../../../../src/machinery/api/identity.ts';
import { renderFamilies } from '../../../support/metrics.ts';

const limitResponse = { type: 'Queue', queuing: { queues: 4, handSize: 1, queueLengthLimit: 5 } };
const rule = {
  subjects: [{ kind: 'User', user: { name: '*' } }],
  resourceRules: [{ verbs: ['*'], apiGroups: ['*'], resources: ['*'], namespaces: ['*'] }],
};
const index = new FlowIndex([
  flowEntry({
    kind: 'FlowSchema',
    metadata: { name: 'all', uid: '1' },
    spec: { matchingPrecedence: 1, priorityLevelConfiguration: { name: 'only' }, rules: [rule] },
  })!,
  flowEntry({
    kind: 'PriorityLevelConfiguration',
    metadata: { name: 'only', uid: '2' },
    spec: { type: 'Limited', limited: { nominalConcurrencyShares: 1, limitResponse } },
  })!,
]);
const user = { name: 'ann', groups: [], extra: {} };
const info = {
  ...{ isResourceRequest: true, verb: 'get', group: '', resource: 'pods', subresource: '' },
  ...{ namespace: 'a', name: 'p' },
} as RequestInfo;

/** One level of two seats. */
function setUp(now: () => number): { metrics: FlowMetrics; enter: () => Promise<Pass> } {
  const metrics = new FlowMetrics();
  const flows = new FlowControl(2, { now, metrics });
  const asked = { user, info, query: new URLSearchParams() };
  const { signal } = new AbortController();
  const enter = async (): Promise<Pass> =>
    (await flows.enter('t' as TenantUid, index, index.classify(user, info)!, asked, signal)) as Pass;
  return { metrics, enter };
}

it('seat utilization is weighted by nanoseconds, up to the scrape', async () => {
  let time = 0;
  const { metrics, enter } = setUp(() => time);
  const first = await enter();
  time = 10;
  const second = await enter();
  time = 30;
  first.done();
  second.done();
  metrics.advance(100);
  const series = (suffix: string, bound = ''): string =>
    `apiserver_flowcontrol_priority_level_seat_utilization_${suffix}{phase="executing",priority_level="only"${bound}}`;
  expect(renderFamilies(metrics.families()).split('\n')).toEqual(
    expect.arrayContaining([
      `${series('bucket', ',le="0"')} 70000000`,
      `${series('bucket', ',le="0.5"')} 80000000`,
      `${series('bucket', ',le="0.99"')} 80000000`,
      `${series('sum')} 25000000`,
      `${series('count')} 100000000`,
    ]),
  );
});

it('a queue of requests that need no I/O lets the event loop run, and a free seat is taken at once', async () => {
  const { enter } = setUp(() => 0);
  let served = 0;
  const servedAtNextTask = new Promise((resolve) => setTimeout(() => resolve(served), 0));
  const serve = async (): Promise<void> => {
    (await enter()).done();
    served++;
  };
  await Promise.all(Array.from({ length: 6 }, serve));
  expect([await servedAtNextTask, served]).toEqual([2, 6]);
});
