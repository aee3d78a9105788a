/** What the console computes without a browser. */
import { expect, test } from 'vitest';
import { redacted } from '../../../src/console/contents/redact.ts';
import { rolloutOf } from '../../../src/console/contents/rollout.ts';
import { bytes, goDuration, span } from '../../../src/console/format.ts';
import { quantile, windowOf } from '../../../src/console/replicas/series.ts';
import { selectorString } from '../../../src/machinery/printers/format.ts';
import { emptyInterval } from '../../../src/protocol/services/activity.ts';

const done = { observedGeneration: 2, replicas: 3, updatedReplicas: 3, availableReplicas: 3 };
const stuck = { type: 'Progressing', status: 'False', reason: 'ProgressDeadlineExceeded', message: 'timed out' };
const partition = { updateStrategy: { rollingUpdate: { partition: 2 } } };

test.each([
  ['Deployment', {}, done, 'Available', ''],
  ['Deployment', {}, { ...done, observedGeneration: 1 }, 'Waiting', expect.stringContaining('No controller')],
  ['Deployment', {}, { ...done, updatedReplicas: 1 }, 'Progressing', '1 of 3 updated'],
  ['Deployment', {}, { ...done, replicas: 4 }, 'Progressing', '1 old still to end'],
  ['Deployment', {}, { ...done, availableReplicas: 2 }, 'Progressing', '2 of 3 available'],
  ['Deployment', {}, { ...done, conditions: [stuck] }, 'Failed', 'timed out'],
  ['Deployment', { paused: true }, done, 'Paused', expect.any(String)],
  ['Deployment', { replicas: 0 }, { observedGeneration: 2 }, 'Scaled to zero', ''],
  ['StatefulSet', partition, { ...done, updatedReplicas: 1 }, 'Available', ''],
  ['StatefulSet', { updateStrategy: { type: 'OnDelete' } }, { ...done, updatedReplicas: 0 }, 'Available', ''],
  [
    'DaemonSet',
    {},
    { observedGeneration: 2, desiredNumberScheduled: 2, updatedNumberScheduled: 2 },
    'Progressing',
    '0 of 2 available',
  ],
  ['Job', {}, { active: 2 }, 'Running', '2 active'],
  ['Job', {}, { conditions: [{ type: 'Failed', status: 'True', message: 'limit' }] }, 'Failed', 'limit'],
  ['Job', {}, { conditions: [{ type: 'Complete', status: 'True' }] }, 'Complete', ''],
] as const)('a %s with %j and %j is %s', (kind, spec, status, state, message) => {
  const workload = { metadata: { generation: 2 }, spec: { replicas: 3, ...spec }, status };
  expect(rolloutOf(kind, workload as never)).toMatchObject({ state, message });
});

test('a selector has every kind of term', () => {
  const matchExpressions = [
    { key: 'b', operator: 'NotIn', values: ['1', '2'] },
    { key: 'c', operator: 'Exists' },
    { key: 'd', operator: 'DoesNotExist' },
  ];
  expect(selectorString({ matchLabels: { a: '' }, matchExpressions })).toBe('a=,b notin (1,2),c,!d');
});

test("a Cluster's settings are hidden, with their copy in an annotation", () => {
  const cluster = {
    metadata: { annotations: { applied: 'TOKEN' } },
    spec: { ttl: '2h', settings: { staticTokens: 'TOKEN' } },
  };
  const shown = JSON.stringify(redacted({ group: 'tenancy.gunwale.dev', resource: 'clusters' }, cluster));
  expect([shown.includes('TOKEN'), shown.includes('2h')]).toEqual([false, true]);
  expect(redacted({ group: 'example.com', resource: 'secrets' }, cluster)).toBeUndefined();
});

test('quantiles interpolate within a bucket, and charts have a point for every interval', () => {
  expect([quantile(0.5, []), quantile(0.5, [0, 2]), quantile(0.99, [98, 0, 0, 0, 2])]).toEqual([
    null,
    0.0075,
    expect.closeTo(0.075),
  ]);
  const counted = { ...emptyInterval(30_000), requests: 7 };
  expect(windowOf([counted], 61_000, 60).map(({ requests }) => requests)).toEqual([0, 7, 0, 0]);
});

test('sizes and durations', () => {
  expect([0, 1536, 2 ** 30].map(bytes)).toEqual(['0 B', '1.5 KiB', '1 GiB']);
  expect([-5, 59, 7260, 49 * 3600].map((seconds) => span(seconds * 1000))).toEqual(['0s', '59s', '2h 1m', '2d']);
  expect([90, 7200].map(goDuration)).toEqual(['1m30s', '2h']);
});
