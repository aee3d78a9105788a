/** Nodes and leader leases through outages, wrong clocks, and slow or rejected writes. */
import { beforeEach, describe, expect, it, vi } from 'vitest';
import { Notes } from '../../../../src/controllers/runtime/notes.ts';
import type { JsonObject } from '../../../../src/machinery/api/object.ts';
import { sleep } from '../../../../src/util/delay.ts';
import { createPod, NODES, NOW, PODS } from '../objects.ts';
import type { Call, Cluster } from '../support.ts';
import { kubelets, kubeletTime, UNREACHABLE } from './node-support.ts';
import { APPS, items, setReady, template, workloadCluster } from './support.ts';

let cluster: Cluster;
beforeEach(async () => {
  cluster = await workloadCluster();
});
const { report, join, renew, live, edit, taints, readiness, deleted } = kubelets(() => cluster);

const now = () => cluster.connection.now().getTime();
const nodeNotes = () => cluster.notes.filter((key) => /node-|taints|pod-cidrs|leader-lease/.test(key));

const outages: Record<string, (milliseconds: number) => Promise<void>> = {
  stopped: async (milliseconds) => cluster.outage(milliseconds),
  'without a quorum': async (milliseconds) => {
    const logs = (['error', 'warn'] as const).map((level) => vi.spyOn(console, level).mockReturnValue());
    const reads = (['get', 'list'] as const).map((read) =>
      vi.spyOn(cluster.keyspace, read).mockRejectedValue(new Error('no quorum')),
    );
    await cluster.pass(milliseconds);
    for (const spy of [...logs, ...reads]) spy.mockRestore();
  },
};

async function tolerating(name: string, nodeName: string, tolerationSeconds?: number) {
  const tolerations = [{ operator: 'Exists', effect: 'NoExecute', tolerationSeconds }];
  await createPod(cluster, name, { nodeName, tolerations });
  await setReady(cluster, name);
  await cluster.settle();
}

/** Lets time pass without hibernation, which would forget the stalled calls. */
async function stalled(seconds: number, ...names: string[]) {
  for (let left = seconds; left > 0; left -= 5) {
    for (const name of names) await renew(name);
    // An alarm returns early when a call stalls, so other steps may still be waiting for a timer of 0 ms.
    await sleep(0);
    await cluster.pass(5_000);
  }
}

describe('the monitor', () => {
  it.each(Object.keys(outages))('marks no healthy node after the cluster was %s', async (kind) => {
    await join('a');
    cluster.calls.length = 0;
    for (const seconds of [8, 16, 30, 39, 45, 50, 53, 64, 80])
      for (const offset of [0, 3, 6, 9.9]) {
        await renew('a');
        await cluster.pass(offset * 1000);
        await outages[kind]!(seconds * 1000);
        await cluster.pass(20_000);
        await live(10, 'a');
      }
    expect(cluster.calls).toEqual([]);
  });

  it('starts the grace period anew after a failed read', async () => {
    await join('a');
    await cluster.pass(46_000);
    await outages['without a quorum']!(2_000);
    await cluster.pass(49_000);
    expect(await readiness(`${NODES}/a`)).toBe('True');
    await cluster.pass(3_000);
    expect(await readiness(`${NODES}/a`)).toBe('Unknown');
    await cluster.idle();
    expect(nodeNotes()).toEqual([]);
  });

  it.each([2020, 2040])('finds a dead node 50 to 63 s after a renewal dated %i', async (year) => {
    await join('a');
    await edit('a', { metadata: { managedFields: [{}] } });
    for (const offset of [1, 6, 12]) {
      await report('a');
      await cluster.pass(offset * 1000);
      await renew('a', year);
      await cluster.pass(49_900);
      expect(await readiness(`${NODES}/a`)).toBe('True');
      await cluster.pass(13_000);
      expect(await readiness(`${NODES}/a`)).toBe('Unknown');
    }
  });

  it('finds a dead node although every distant alarm is late', async () => {
    await join('a');
    for (const end = now() + 110_000; cluster.alarm !== undefined && now() < end; await cluster.ring())
      cluster.outage(cluster.alarm - now() + (cluster.alarm - now() > 10_000 ? 30_000 : 1_000));
    expect(await readiness(`${NODES}/a`)).toBe('Unknown');
  });

  it('costs healthy nodes 24 alarms and 24 notes in five minutes, and no write', async () => {
    await join('a', 'b', 'c');
    cluster.calls.length = 0;
    const [alarms, notes] = [vi.spyOn(cluster, 'ring'), vi.spyOn(Notes.prototype, 'set')];
    await live(300, 'a', 'b', 'c');
    const stored = notes.mock.calls.filter(([, value]) => value !== undefined).length;
    notes.mockRestore();
    expect([alarms.mock.calls.length, stored, cluster.calls]).toEqual([24, 24, []]);
  });

  it('spares a node that is heard from while its mark is rejected', async () => {
    await join('a');
    cluster.intercept = ({ path }) => (path === `${NODES}/a/status` ? 'denied' : undefined);
    await cluster.pass(60_000);
    expect(await cluster.events()).toContain('FailedSync: denied');
    cluster.intercept = undefined;
    await live(30, 'a');
    expect(await readiness(`${NODES}/a`)).toBe('True');
    await cluster.idle(70_000);
    expect(await readiness(`${NODES}/a`)).toBe('Unknown');
  });

  it('marks no pod of a node that has recovered', async () => {
    await join('a');
    await tolerating('web', 'a');
    cluster.intercept = ({ path }) => (path.startsWith(PODS) ? 'denied' : undefined);
    await cluster.pass(60_000);
    expect(await readiness(`${NODES}/a`)).toBe('Unknown');
    await renew('a');
    cluster.intercept = undefined;
    await cluster.idle(10_000);
    expect(await readiness(`${PODS}/web`)).toBe('True');
  });
});

describe('eviction', () => {
  const taint = (more: JsonObject = {}) =>
    edit('a', { spec: { taints: [{ key: 'k', effect: 'NoExecute', ...more }] } });

  it.each(Object.keys(outages))('spares the pods of a node that recovered while the cluster was %s', async (kind) => {
    await join('a', 'b');
    await tolerating('brief', 'a', 45);
    await tolerating('long', 'a', 100);
    for (const [before, seconds] of [
      [1, 40],
      [5, 53],
      [30, 14],
      [40, 53],
      [44, 600],
    ] as const) {
      await report('a', 'False');
      expect(await taints('a')).toContain('not-ready:NoExecute');
      await live(before, 'a', 'b');
      await outages[kind]!(seconds * 1000);
      await cluster.pass(20_000);
      await report('b');
      await report('a');
      await live(10, 'a', 'b');
    }
    expect([await deleted(), nodeNotes()]).toEqual([[], ['node-heartbeats']]);
  });

  it('follows one grace period after an outage if the node stays down', async () => {
    await join('a', 'b');
    await tolerating('web', 'a', 300);
    await report('a', 'False');
    cluster.outage(600_000);
    await live(49, 'a', 'b');
    expect(await deleted()).toEqual([]);
    await live(1, 'a', 'b');
    expect([await deleted(), nodeNotes().filter((key) => key.includes('taints'))]).toEqual([['web'], []]);
  });

  it('waits once for the status of a node whose heartbeats return', async () => {
    await join('a', 'b');
    await tolerating('web', 'a', 20);
    await live(69, 'b');
    expect(await taints('a')).toEqual(UNREACHABLE);
    await live(50, 'a', 'b');
    expect(await deleted()).toEqual([]);
    await live(1, 'a', 'b');
    expect(await deleted()).toEqual(['web']);
  });

  it.each([undefined, '2020-01-01T00:00:00Z', '2040-01-01T00:00:00Z'])(
    'counts from the sight of a taint added at %s, whatever else its author writes',
    async (timeAdded) => {
      await join('a');
      await tolerating('web', 'a', 15);
      await live(20, 'a');
      await taint({ timeAdded });
      for (let i = 0; i < 4; i++) {
        expect(await deleted()).toEqual([]);
        await edit('a', { metadata: { annotations: { i: String(i) } } });
        await live(4, 'a');
      }
      expect(await deleted()).toEqual(['web']);
    },
  );

  it('starts anew when the taint is removed and added between two runs', async () => {
    await join('a');
    await tolerating('web', 'a', 15);
    await taint();
    await live(10, 'a');
    await cluster.api.mergePatch(`${NODES}/a`, { spec: { taints: null } });
    await taint();
    await live(14, 'a');
    expect(await deleted()).toEqual([]);
    await live(1, 'a');
    expect(await deleted()).toEqual(['web']);
  });

  it('ends if the taint is removed during the admission of the pod condition', async () => {
    await join('a');
    await tolerating('web', 'a', 0);
    const untaint = () => cluster.api.mergePatch(`${NODES}/a`, { spec: { taints: null } });
    cluster.intercept = ({ path }) => (path === `${PODS}/web/status` ? untaint() : undefined);
    await taint();
    await live(10, 'a');
    expect([await taints('a'), await deleted()]).toEqual([[], []]);
  });

  it('is retried rarely while it is rejected, and leaves no note', async () => {
    await join('a');
    await tolerating('web', 'a', 5);
    cluster.intercept = ({ method }) => (method === 'DELETE' ? 'denied' : undefined);
    await taint();
    await cluster.pass(3_000_000);
    const alarms = vi.spyOn(cluster, 'ring');
    await cluster.pass(3_000_000);
    expect(alarms.mock.calls.length).toBeLessThanOrEqual(9);
    cluster.intercept = undefined;
    await cluster.idle(1_100_000);
    expect(await deleted()).toEqual(['web']);
    await cluster.api.delete(`${PODS}/web`, NOW);
    await cluster.api.delete(`${NODES}/a`, {});
    await cluster.idle(60_000);
    expect(nodeNotes()).toEqual([]);
  });
});

describe.each([
  ['hang', () => new Promise(() => undefined)],
  ['are rejected', () => 'denied'],
])('writes that %s', (_, verdict) => {
  const obstruct = (matches: (call: Call) => boolean) => {
    cluster.intercept = (call) => (matches(call) && !call.path.includes('/events') ? verdict() : undefined);
  };

  it('delay no other node or pod', async () => {
    await join('a', 'b', 'c', 'd');
    for (const name of ['first', 'second']) await tolerating(name, 'b', 10);
    obstruct(({ path }) => path.startsWith(`${NODES}/a`) || path.startsWith(`${PODS}/first`));
    await stalled(65, 'c', 'd');
    expect([await taints('a'), await taints('b')]).toEqual([[], UNREACHABLE]);
    expect([await readiness(`${PODS}/first`), await readiness(`${PODS}/second`)]).toEqual(['True', 'False']);
    await stalled(10, 'c', 'd');
    expect(await deleted()).toEqual(['second']);
  });

  it('keep their pod CIDR reserved, and delay no other', async () => {
    obstruct(({ path, body }) => path === `${NODES}/a` && body.includes('podCIDR'));
    for (const name of ['a', 'b']) await cluster.api.create(NODES, { metadata: { name } });
    await cluster.loops.alarm();
    await stalled(5);
    expect((await items(cluster, NODES)).map(({ spec }) => spec.podCIDR)).toEqual([undefined, '10.244.1.0/24']);
  });
});

it('a reserved pod CIDR gives way to a node that is created with it', async () => {
  cluster.intercept = ({ path, body }) => (path === `${NODES}/a` && body.includes('podCIDR') ? 'denied' : undefined);
  await join('a');
  await cluster.api.create(NODES, { metadata: { name: 'b' }, spec: { podCIDR: '10.244.0.0/23' } });
  await cluster.settle();
  cluster.intercept = undefined;
  await cluster.idle(120_000);
  expect([(await cluster.find(`${NODES}/a`)).spec.podCIDR, nodeNotes()]).toEqual(['10.244.2.0/24', []]);
});

describe('a leader lease', () => {
  const LEASES = '/apis/coordination.k8s.io/v1/namespaces/kube-system/leases';
  const acquire = (name: string, year?: number) =>
    cluster.api.create(LEASES, {
      metadata: { name },
      spec: { holderIdentity: 'real', leaseDurationSeconds: 15, renewTime: kubeletTime(year) },
    });
  async function hold(seconds: number, name: string, year?: number) {
    for (let left = seconds; left > 0; left -= 2) {
      await cluster.api.mergePatch(`${LEASES}/${name}`, { spec: { renewTime: kubeletTime(year) } });
      await cluster.pass(2_000);
      cluster.evict();
    }
  }
  async function createSet(name: string) {
    const spec = { replicas: 1, selector: { matchLabels: { name } }, template: template({ name }) };
    await cluster.api.create(`${APPS}/replicasets`, { metadata: { name }, spec });
    await cluster.settle();
  }
  const MANAGER = 'kube-controller-manager';

  it.each([2020, 2040])(
    'with a clock in %i holds until its renewals stop, and again when they resume',
    async (year) => {
      await acquire(MANAGER, year);
      for (const count of [0, 1]) {
        await hold(2, MANAGER, year);
        await createSet(`set-${count}`);
        await hold(30, MANAGER, year);
        await cluster.pass(12_000);
        expect(await cluster.names(PODS)).toHaveLength(count);
        await cluster.idle(7_000);
        expect(await cluster.names(PODS)).toHaveLength(count + 1);
      }
      await cluster.api.delete(`${LEASES}/${MANAGER}`, {});
      await cluster.idle();
      expect(nodeNotes()).toEqual([]);
    },
  );

  it('holds off the scheduler', async () => {
    await join('a');
    await cluster.api.mergePatch(`${NODES}/a/status`, { status: { allocatable: { pods: '10' } } });
    await acquire('kube-scheduler');
    await cluster.settle();
    await createPod(cluster, 'web');
    await cluster.settle();
    await hold(20, 'kube-scheduler');
    expect((await cluster.find(`${PODS}/web`)).spec.nodeName).toBeUndefined();
    await cluster.pass(20_000);
    expect((await cluster.find(`${PODS}/web`)).spec.nodeName).toBe('a');
  });

  it.each(Object.keys(outages))('does not expire while the cluster is %s', async (kind) => {
    await acquire(MANAGER);
    await createSet('web');
    for (const seconds of [3, 6, 9, 12, 14, 16, 53])
      for (const before of [2, 4, 6]) {
        await hold(before, MANAGER);
        await outages[kind]!(seconds * 1000);
        await cluster.pass(5_000);
      }
    expect(await cluster.names(PODS)).toEqual([]);
  });
});
