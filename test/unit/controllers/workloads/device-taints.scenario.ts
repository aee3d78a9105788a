/** Eviction of pods from tainted devices. */
import { beforeEach, expect, test } from 'vitest';
import { DRA } from '../../../upstream/devices/site.ts';
import { PODS } from '../objects.ts';
import type { Cluster } from '../support.ts';
import {
  addSlice,
  claimAndSchedule,
  DRIVER,
  deviceCluster,
  FULL,
  gpus,
  request,
  rest,
  SLICES,
} from './device-support.ts';
import { fateOf, schedule } from './scheduler-support.ts';
import { items } from './support.ts';

const RULES = `${DRA}/devicetaintrules`;
const TOLERATION = { key: 'k', effect: 'NoExecute' };
/** The default is the real time, not the cluster's. */
const TAINT = { ...TOLERATION, timeAdded: '2026-11-29T12:00:00Z' };

let cluster: Cluster;
beforeEach(async () => {
  cluster = await deviceCluster(['a'], { kubernetesVersion: '1.37' });
  await addSlice(cluster, 'a', gpus(3));
  await claimAndSchedule(cluster, 'plain');
  await claimAndSchedule(cluster, 'patient', [request({ tolerations: [{ ...TOLERATION, tolerationSeconds: 60 }] })]);
  await claimAndSchedule(cluster, 'tolerant', [request({ tolerations: [TOLERATION] })]);
});

async function evicted(): Promise<string[]> {
  await cluster.settle();
  return (await items(cluster, PODS)).flatMap(({ metadata }) => (metadata.deletionTimestamp ? metadata.name : []));
}

const addRule = (effect: string, deviceSelector: object = { driver: DRIVER }) =>
  cluster.api.create(RULES, {
    metadata: { name: 'r' },
    spec: { deviceSelector: { ...deviceSelector }, taint: { ...TAINT, effect } },
  });

async function progress(): Promise<string> {
  await cluster.settle();
  const [{ status, reason, message }] = (await cluster.find(`${RULES}/r`)).status.conditions;
  return `${status} ${reason}: ${message}`;
}

test('a taint in a slice evicts at once, after the toleration, or never', async () => {
  await cluster.api.mergePatch(`${SLICES}/a`, { spec: { devices: gpus(3, () => ({ taints: [TAINT] })) } });
  expect(await evicted()).toEqual(['plain']);
  expect((await cluster.find(`${PODS}/plain`)).status.conditions).toContainEqual(
    expect.objectContaining({ type: 'DisruptionTarget', status: 'True', reason: 'DeletionByDeviceTaintManager' }),
  );
  expect(await cluster.events()).toContain('DeviceTaintManagerEviction: Marking for deletion');
  cluster.loseNotes();
  await cluster.pass(59_000);
  expect(await evicted()).toEqual(['plain']);
  await rest(cluster, 1_000);
  expect(await evicted()).toEqual(['patient', 'plain']);
  expect(cluster.notes).not.toContain('device taints');
});

test('a rule reports a dry run, then its evictions, and its removal cancels the rest', async () => {
  await addRule('None');
  expect(await progress()).toMatch(
    /^False NoEffect: 3 published devices selected. 3 allocated devices selected. 2 pods would be evicted in 1 namespace if/,
  );
  expect(await evicted()).toEqual([]);
  await cluster.api.mergePatch(`${RULES}/r`, { spec: { taint: TAINT } });
  expect(await progress()).toBe(
    'True PodsPendingEviction: 1 pod needs to be evicted in 1 namespace. 1 pod evicted since starting the controller.',
  );
  await cluster.api.delete(`${RULES}/r`, {});
  await rest(cluster, 120_000);
  expect(await evicted()).toEqual(['plain']);
  expect(await cluster.events()).toContain('DeviceTaintManagerEviction: Cancelling deletion');
  expect(cluster.notes).not.toContain('device taints');
});

test('a rule evicts only from the devices that it selects', async () => {
  await addRule('NoExecute', { pool: 'a', device: 'gpu-1' });
  await rest(cluster, 60_000);
  expect(await evicted()).toEqual(['patient']);
  expect(await progress()).toBe('False Completed: 1 pod evicted since starting the controller.');
});

test('a NoSchedule rule evicts nothing, and keeps pods waiting until it is removed', async () => {
  await addRule('NoSchedule');
  await cluster.api.mergePatch(`${SLICES}/a`, { spec: { devices: gpus(4) } });
  expect(await claimAndSchedule(cluster, 'new')).toContain(FULL);
  expect(await progress()).toBe('False OtherEffect: Eviction only happens for the NoExecute effect.');
  await cluster.api.delete(`${RULES}/r`, {});
  expect(await fateOf(cluster, 'new')).toBe('a');
  expect(await evicted()).toEqual([]);
});

test('a pod that is bound to a tainted device is evicted when its toleration ends', async () => {
  await cluster.api.mergePatch(`${SLICES}/a`, {
    spec: { devices: gpus(4, (i) => (i === 3 ? { taints: [TAINT] } : {})) },
  });
  await cluster.settle();
  expect(
    await claimAndSchedule(cluster, 'late', [request({ tolerations: [{ ...TOLERATION, tolerationSeconds: 10 }] })]),
  ).toBe('a');
  await rest(cluster, 10_000);
  expect(await evicted()).toEqual(['late']);
});

test('an eviction that admission holds up fails if its taint is removed meanwhile', async () => {
  cluster.intercept = ({ method }) => (method === 'DELETE' ? cluster.api.delete(`${RULES}/r`, {}) : undefined);
  await addRule('NoExecute');
  await rest(cluster, 120_000);
  expect(await cluster.names(RULES)).toEqual([]);
  expect(await evicted()).toEqual([]);
});

test.each([
  ['1.36', []],
  ['1.37', ['extended']],
])('in %s, a taint on the device of an extended resource evicts %j', async (kubernetesVersion, expected) => {
  cluster = await deviceCluster(['a'], { kubernetesVersion });
  await addSlice(cluster, 'a', gpus(1));
  const containers = [{ name: 'c', image: 'i', resources: { limits: { 'example.com/gpu': '1' } } }];
  expect(await schedule(cluster, 'extended', { containers })).toBe('a');
  await cluster.api.mergePatch(`${SLICES}/a`, { spec: { devices: gpus(1, () => ({ taints: [TAINT] })) } });
  expect(await evicted()).toEqual(expected);
});
