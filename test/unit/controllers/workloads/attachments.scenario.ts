/** Attaching CSI volumes. Names, messages and timeouts are those of kube-controller-manager 1.36.3. */
import { createHash } from 'node:crypto';
import { beforeEach, expect, test } from 'vitest';
import type { JsonObject } from '../../../../src/machinery/api/object.ts';
import { createPod, NODES, NOW, NS, PODS } from '../objects.ts';
import type { Cluster } from '../support.ts';
import { failOnLoopErrors } from './batch-support.ts';
import { items, workloadCluster } from './support.ts';

const STORAGE = '/apis/storage.k8s.io/v1';
const ATTACHMENTS = `${STORAGE}/volumeattachments`;
const DRIVER = 'disk.example.com';
const DISK = `kubernetes.io/csi/${DRIVER}^handle`;
const MANAGED = { 'volumes.kubernetes.io/controller-managed-attach-detach': 'true' };
const MINUTE = 60_000;

let cluster: Cluster;
let readiness: Record<string, string>;
failOnLoopErrors();

const nameOn = (node: string) => `csi-${createHash('sha256').update(`handle${DRIVER}${node}`).digest('hex')}`;
const settled = (write: Promise<unknown>) => write.then(() => cluster.settle());
const attachedTo = async () => (await items(cluster, ATTACHMENTS)).map(({ spec }) => spec.nodeName).sort();
const listedOn = async (node: string) => (await cluster.find(`${NODES}/${node}`)).status.volumesAttached;
const report = (node: string, status: JsonObject) => cluster.api.mergePatch(`${NODES}/${node}/status`, { status });
const mount = (node: string, mounted = true) => settled(report(node, { volumesInUse: mounted ? [DISK] : null }));
const stop = (pod: string) => settled(cluster.api.delete(`${PODS}/${pod}`, NOW));
const run = (pod: string, nodeName: string) =>
  settled(
    createPod(cluster, pod, {
      nodeName,
      tolerations: [{ operator: 'Exists' }],
      volumes: [{ name: 'v', persistentVolumeClaim: { claimName: 'c' } }],
    }),
  );

/** Lets time pass while the kubelets report. */
async function pass(milliseconds: number) {
  for (let left = milliseconds; left > 0; left -= 40_000) {
    const lastHeartbeatTime = `${cluster.connection.now().toISOString().slice(0, 19)}Z`;
    for (const [node, status] of Object.entries(readiness))
      await report(node, { conditions: [{ type: 'Ready', status, lastHeartbeatTime }] });
    await cluster.settle();
    await cluster.pass(Math.min(left, 40_000));
  }
}

/** What external-attacher does: it holds an attachment with a finalizer until the disk is detached. */
async function attacher() {
  for (const { metadata, status } of await items(cluster, ATTACHMENTS)) {
    const path = `${ATTACHMENTS}/${metadata.name}`;
    const finalizers = metadata.deletionTimestamp ? null : ['external-attacher/disk-example-com'];
    await cluster.api.mergePatch(path, { metadata: { finalizers } });
    if (finalizers && !status.attached) await cluster.api.mergePatch(`${path}/status`, { status: { attached: true } });
  }
  await cluster.settle();
}

async function bindVolume(mode = 'ReadWriteOnce', claim = 'c') {
  const accessModes = [mode];
  await cluster.api.create('/api/v1/persistentvolumes', {
    metadata: { name: 'pv' },
    spec: { accessModes, capacity: { storage: '1Gi' }, csi: { driver: DRIVER, volumeHandle: 'handle' } },
  });
  if (claim !== '') {
    const spec = { accessModes, resources: { requests: { storage: '1Gi' } } };
    await cluster.api.create(`${NS}/persistentvolumeclaims`, { metadata: { name: claim }, spec });
  }
  await cluster.settle();
}

async function mountedOnA() {
  await bindVolume();
  await run('first', 'a');
  await attacher();
  await mount('a');
}

beforeEach(async () => {
  cluster = await workloadCluster();
  readiness = { a: 'True', b: 'True' };
  for (const name of ['a', 'b']) await cluster.api.create(NODES, { metadata: { name, annotations: MANAGED } });
  await pass(1);
});

test('a disk follows its pod, and is never on two nodes', async () => {
  await run('first', 'a');
  await bindVolume();
  expect(await items(cluster, ATTACHMENTS)).toMatchObject([
    {
      metadata: { name: nameOn('a') },
      spec: { attacher: DRIVER, nodeName: 'a', source: { persistentVolumeName: 'pv' } },
    },
  ]);
  expect(await listedOn('a')).toBeUndefined();
  await attacher();
  expect(await listedOn('a')).toEqual([{ name: DISK, devicePath: '' }]);
  await mount('a');
  await run('second', 'b');
  expect(await cluster.events()).toEqual(
    expect.arrayContaining([
      'SuccessfulAttachVolume: AttachVolume.Attach succeeded for volume "pv" ',
      'FailedAttachVolume: Waiting for detach for volume "pv" Volume is already used by pod(s) first',
    ]),
  );
  await stop('first');
  await pass(7 * MINUTE);
  await attacher();
  expect([await attachedTo(), await listedOn('a')]).toEqual([['a'], [{ name: DISK, devicePath: '' }]]);
  await mount('a', false);
  expect([await attachedTo(), await listedOn('a')]).toEqual([['a'], undefined]);
  await attacher();
  expect(await attachedTo()).toEqual(['b']);
  await attacher();
  expect([cluster.notes.join(), (await cluster.work()).join()].join()).not.toMatch(/disk/);
});

test('a disk leaves an unhealthy node six minutes after its pod, across hibernation', async () => {
  await mountedOnA();
  readiness.a = 'False';
  await stop('first');
  await pass(3 * MINUTE);
  cluster.evict();
  await pass(3 * MINUTE - 1);
  expect(await listedOn('a')).toHaveLength(1);
  await pass(1);
  await attacher();
  expect([await attachedTo(), await listedOn('a')]).toEqual([[], undefined]);
});

test('a disk leaves a node that is out of service at once', async () => {
  await mountedOnA();
  await stop('first');
  const taints = [{ key: 'node.kubernetes.io/out-of-service', effect: 'NoExecute' }];
  await settled(cluster.api.mergePatch(`${NODES}/a`, { spec: { taints } }));
  await attacher();
  expect(await attachedTo()).toEqual([]);
});

test('a disk that was mounted leaves a deleted node after six minutes', async () => {
  await mountedOnA();
  readiness = { b: 'True' };
  await settled(cluster.api.delete(`${NODES}/a`, {}));
  await stop('first');
  for (const nodes of [['a'], []]) {
    await pass(3.5 * MINUTE);
    await attacher();
    expect(await attachedTo()).toEqual(nodes);
  }
});

test('a disk that the kubelet begins to mount at the last moment stays', async () => {
  await bindVolume();
  await run('first', 'a');
  await attacher();
  cluster.intercept = ({ path }) => (path === `${NODES}/a/status` ? report('a', { volumesInUse: [DISK] }) : undefined);
  await stop('first');
  await expect.poll(() => cluster.notes.join()).toContain('disk');
  await attacher();
  expect([await attachedTo(), await listedOn('a')]).toMatchObject([['a'], [{ name: DISK }]]);
});

test('a shared disk is attached to each node, whatever happens on another', async () => {
  await bindVolume('ReadWriteMany');
  cluster.intercept = ({ path, body }) => (path === ATTACHMENTS && body.includes(nameOn('a')) ? 'no' : undefined);
  await run('first', 'a');
  await run('second', 'b');
  expect(await attachedTo()).toEqual(['b']);
  cluster.intercept = undefined;
  await pass(1_000);
  const attachError = { message: 'out of slots' };
  await settled(cluster.api.mergePatch(`${ATTACHMENTS}/${nameOn('a')}/status`, { status: { attachError } }));
  await pass(2 * MINUTE);
  const causes = [
    'no',
    'out of slots',
    `timed out waiting for external-attacher of ${DRIVER} CSI driver to attach volume handle`,
  ];
  expect(await cluster.events()).toEqual(
    expect.arrayContaining(
      causes.map((cause) => `FailedAttachVolume: AttachVolume.Attach failed for volume "pv" : ${cause}`),
    ),
  );
});

test('nothing is attached for a driver or a node that does not ask for it', async () => {
  await cluster.api.create(`${STORAGE}/csidrivers`, { metadata: { name: DRIVER }, spec: { attachRequired: false } });
  await cluster.api.create(NODES, { metadata: { name: 'own' } });
  await bindVolume('ReadWriteMany');
  await run('first', 'a');
  await run('second', 'own');
  expect(await attachedTo()).toEqual([]);
  await settled(cluster.api.delete(`${STORAGE}/csidrivers/${DRIVER}`, {}));
  expect(await attachedTo()).toEqual(['a']);
  await settled(cluster.api.mergePatch(`${NODES}/own`, { metadata: { annotations: MANAGED } }));
  expect(await attachedTo()).toEqual(['a', 'own']);
});

test('an ephemeral volume is attached until its pod ends, and again if its attachment is deleted', async () => {
  await bindVolume('ReadWriteOnce', '');
  const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
  const volumes = [{ name: 'v', ephemeral: { volumeClaimTemplate: { spec } } }];
  await settled(createPod(cluster, 'first', { nodeName: 'a', volumes }));
  await attacher();
  await settled(cluster.api.delete(`${ATTACHMENTS}/${nameOn('a')}`, {}));
  await attacher();
  expect([await attachedTo(), await listedOn('a')]).toEqual([['a'], undefined]);
  await settled(cluster.api.mergePatch(`${PODS}/first/status`, { status: { phase: 'Succeeded' } }));
  expect(await attachedTo()).toEqual([]);
});

test('a handover removes dangling attachments, and keeps those in use and those of others', async () => {
  await mountedOnA();
  const { workloadControllers } = cluster.connection.config;
  await cluster.restart({ workloadControllers: false });
  for (const [name, nodeName] of [
    [nameOn('b'), 'b'],
    [nameOn('gone'), 'gone'],
    ['by-hand', 'other'],
  ])
    await cluster.api.create(ATTACHMENTS, {
      metadata: { name },
      spec: { attacher: DRIVER, nodeName, source: { persistentVolumeName: 'pv' } },
    });
  await report('b', { volumesAttached: [{ name: DISK, devicePath: '' }] });
  await cluster.restart({ workloadControllers });
  expect([await attachedTo(), await listedOn('b')]).toEqual([['a', 'other'], undefined]);
});
