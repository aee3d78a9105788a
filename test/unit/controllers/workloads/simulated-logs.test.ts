import { beforeAll, expect, test } from 'vitest';
import { createPod, PODS } from '../objects.ts';
import type { Cluster } from '../support.ts';
import { workloadCluster } from './support.ts';

const LINE = 'This pod is simulated (--simulated-nodes): no container runs.\n';
const nodeName = 'simulated-0';

let cluster: Cluster;
beforeAll(async () => {
  cluster = await workloadCluster({ simulatedNodes: 1 });
  await createPod(cluster, 'web', { nodeName, initContainers: [{ name: 'init', image: 'i' }] });
  await createPod(cluster, 'crash', { nodeName }, { annotations: { 'gunwale.dev/simulate': 'fail' } });
  await createPod(cluster, 'invalid', { nodeName }, { annotations: { 'gunwale.dev/simulate': 'what' } });
  await cluster.idle(60_000);
});

const open = (path: string): Promise<Response> => cluster.connection.api(new Request(`https://a${PODS}/${path}`));

test.each([
  ['web/log', LINE],
  ['web/log?timestamps=true', `2026-11-29T12:00:00.000000000Z ${LINE}`],
  ['web/log?tailLines=0', ''],
  ['web/log?tailLines=5&sinceSeconds=90', LINE],
  ['web/log?sinceSeconds=30', ''],
  ['web/log?sinceTime=2026-11-29T12:00:01Z', ''],
  ['web/log?follow=true&limitBytes=4', 'This'],
  ['web/log?follow=true&container=init', LINE],
  ['crash/log?follow=true', LINE],
  ['crash/log?previous=true', LINE],
])('%s', async (path, text) => {
  const response = await open(path);
  expect([response.status, response.headers.get('Content-Type'), await response.text()]).toEqual([
    200,
    'text/plain',
    text,
  ]);
});

test.each([
  ['web/log?previous=true', 400, 'previous terminated container "c" in pod "web" not found'],
  ['web/log?container=other', 400, 'container other is not valid for pod web'],
  ['web/log?tailLines=-1', 422, 'must be greater than or equal to 0'],
  ['invalid/log', 400, 'container "c" in pod "invalid" is waiting to start: CreateContainerConfigError'],
])('%s fails', async (path, code, message) => {
  expect(await (await open(path)).json()).toMatchObject({ code, message: expect.stringContaining(message) });
});

test.each([
  ['finishes', () => cluster.idle(3_000)],
  ['is-deleted', () => cluster.api.delete(`${PODS}/is-deleted`, { gracePeriodSeconds: 0 })],
])('a followed log stays open until the pod %s', async (name, end) => {
  await createPod(cluster, name, { nodeName, restartPolicy: 'Never' });
  await cluster.settle();
  const reader = (await open(`${name}/log?follow=true`)).body!.getReader();
  expect(new TextDecoder().decode((await reader.read()).value)).toBe(LINE);
  const next = reader.read();
  await cluster.api.mergePatch(`${PODS}/${name}`, { metadata: { labels: { a: 'b' } } });
  await cluster.settle();
  expect(await Promise.race([next, 'open'])).toBe('open');
  await end();
  expect((await next).done).toBe(true);
});
