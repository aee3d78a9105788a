import { expect, test } from 'vitest';
import { OWNER_LABEL, TENANCY_VERSION } from '../../../../src/apiserver/tenants/cluster-resource.ts';
import { encodeStored } from '../../../../src/machinery/codec/stored.ts';
import { clusterKey } from '../../../../src/management/lifecycle/objects.ts';
import { ClusterScheduler } from '../../../../src/management/lifecycle/runs/scheduler.ts';
import { replaceTimers } from '../../../../src/management/lifecycle/runs/timers.ts';
import { PLAIN_META } from '../../../../src/protocol/storage/keyspace.ts';
import { memoryKeyspace } from '../../../support/memory-keyspace.ts';
import { viewOf } from '../../../support/view.ts';

const WINDOW = 32;

/** A scheduler whose runs end only in `finish`. A cluster is named `OWNER-N`. */
class Dispatcher {
  readonly keyspace = memoryKeyspace();
  now = 0;
  started: string[] = [];
  scheduler = this.restart();
  #ends: (() => void)[] = [];
  #wantsPoll = false;

  restart(): ClusterScheduler {
    const system = { keyspace: () => this.keyspace, view: () => viewOf(this.keyspace) };
    const deployment = { system, placement: {}, now: () => new Date(this.now) };
    this.scheduler = new ClusterScheduler(
      deployment as never,
      () => {
        this.#wantsPoll = true;
      },
      ({ name, stop }) => {
        this.started.push(stop ? `${stop} ${name}` : name);
        return new Promise((resolve) => this.#ends.push(() => resolve({ dueAt: Infinity })));
      },
    );
    return this.scheduler;
  }

  crash(): void {
    [this.started, this.#ends] = [[], []];
    this.restart();
  }

  async write(name: string, spec: object = {}, metadata: object = {}, rows = 1): Promise<void> {
    const labels = { [OWNER_LABEL]: name.split('-')[0]! };
    const { value, tag } = encodeStored({
      apiVersion: TENANCY_VERSION,
      kind: 'Cluster',
      metadata: { name, labels, uid: crypto.randomUUID(), creationTimestamp: '1970-01-01T00:00:00Z', ...metadata },
      spec: { replicas: 1, locations: ['wnam'], ...spec },
    });
    const work = Array.from({ length: rows }, () => ({ loop: 'cluster' as const, item: name }));
    await this.keyspace.propose({
      conditions: [],
      operations: [{ type: 'put', key: clusterKey(name), value, meta: { ...PLAIN_META, tag }, work }],
    });
  }

  /** Returns the runs that have started since the last call. */
  async poll(): Promise<string[]> {
    do {
      this.#wantsPoll = false;
      await this.scheduler.poll(this.keyspace.work(WINDOW + this.scheduler.heldRows));
      await new Promise((resolve) => setImmediate(resolve));
    } while (this.#wantsPoll);
    return this.started.splice(0);
  }

  endOldest(): Promise<string[]> {
    this.#ends.shift()!();
    return this.poll();
  }

  async finish(): Promise<string[]> {
    const started: string[] = [];
    do {
      for (const end of this.#ends.splice(0)) end();
      started.push(...(await this.poll()));
    } while (this.scheduler.busy);
    return started;
  }
}

const namesOf = (owner: string, count: number): string[] => Array.from({ length: count }, (_, i) => `${owner}-${i}`);

test('an owner with hundreds of rows has four runs, hides no later row, and loses no work in a crash', async () => {
  const d = new Dispatcher();
  for (const name of namesOf('a', 200)) await d.write(name, {}, {}, 3);
  await d.write('b-0');
  expect(await d.poll()).toEqual([...namesOf('a', 4), 'b-0']);
  expect((await d.keyspace.work(1_000)).length).toBeLessThanOrEqual(64);
  d.crash();
  expect(new Set(await d.finish())).toEqual(new Set([...namesOf('a', 200), 'b-0']));
  expect([await d.keyspace.work(1), d.scheduler.nextDue]).toEqual([[], Infinity]);
});

test('thirty slow owners leave room for one more', async () => {
  const d = new Dispatcher();
  for (let owner = 0; owner < 30; owner++) for (const name of namesOf(`o${owner}`, 5)) await d.write(name);
  expect((await d.poll()).length).toBeLessThanOrEqual(16 + 30);
  await d.write('b-0');
  expect(await d.poll()).toEqual(['b-0']);
});

test("an owner's due timers hide no other timer", async () => {
  const d = new Dispatcher();
  for (const [dueAt, name] of [...namesOf('a', 300), 'b-0'].entries()) {
    await d.write(name, name === 'a-299' ? { ttl: '1s' } : {}, {}, 0);
    await d.keyspace.propose({ conditions: [], operations: replaceTimers([], { name, dueAt, failures: 0 }) });
  }
  d.now = 1_000;
  expect((await d.poll()).sort()).toEqual([...namesOf('a', 4), 'b-0', 'deletion a-299']);
});

test.each(['a-0', 'a-9'])('a suspension, a deletion and an expiry of %s wait for no run', async (name) => {
  const d = new Dispatcher();
  const expiring = name === 'a-0' ? 'a-1' : 'a-8';
  for (const each of namesOf('a', 10)) await d.write(each, each === expiring ? { ttl: '1h' } : {});
  await d.poll();
  await d.write(name, { suspended: true });
  expect(await d.poll()).toEqual([`suspension ${name}`]);
  await d.write(name, {}, { deletionTimestamp: '1970-01-01T00:00:00Z' });
  expect(await d.poll()).toEqual([`deletion ${name}`]);
  d.now = d.scheduler.nextDue;
  expect([d.now, await d.poll()]).toEqual([3_600_000, [`deletion ${expiring}`]]);
});

test("a superseded run leaves the cluster's rows and timers to its successor", async () => {
  const d = new Dispatcher();
  await d.write('a-0');
  await d.poll();
  await d.write('a-0', { suspended: true });
  await d.poll();
  await d.endOldest();
  expect(await d.keyspace.work(10)).toHaveLength(2);
  await d.finish();
  expect(await d.keyspace.work(10)).toEqual([]);
});
