/** How much one request of a rewrap, or one run of a rotation, may do. */
import { afterEach, describe, expect, it, vi } from 'vitest';
import { fingerprintOf, generateRootKey } from '../../../src/apiserver/tenants/root-key.ts';
import type { Eraser } from '../../../src/management/encryption/erase.ts';
import { type RewrapPage, rewrap } from '../../../src/management/encryption/rewrap.ts';
import { rewritePage } from '../../../src/management/encryption/rewrite.ts';
import { reconcileEncryption } from '../../../src/management/encryption/step.ts';
import { initialRef } from '../../../src/management/lifecycle/objects.ts';
import { startRun } from '../../../src/management/lifecycle/runs/supersession.ts';
import type { StepResult } from '../../../src/management/operations.ts';
import type { Keyspace } from '../../../src/protocol/storage/keyspace.ts';
import { DeadlineExceededError } from '../../../src/protocol/storage/write-deadline.ts';
import { type MemoryDeployment, memoryDeployment } from '../../support/memory-deployment.ts';
import { memoryKeyspace } from '../../support/memory-keyspace.ts';
import { TestCluster } from '../../support/snapshots.ts';
import { useTinyPages } from '../../support/tiny-pages.ts';
import { put, SECRETS } from '../apiserver/tenants/encryption/support.ts';
import { bareCluster, storeObject } from './bare-cluster.ts';

afterEach(() => vi.restoreAllMocks());

describe('a rewrap', () => {
  async function addCluster(deployment: MemoryDeployment, name: string): Promise<TestCluster> {
    const added = new TestCluster(deployment, deployment.system);
    const spec = { replicas: 3, locations: ['wnam'] };
    Object.assign(added.cluster, { metadata: { name, uid: crypto.randomUUID() }, spec });
    await storeObject(added);
    return added;
  }

  async function requestPage(deployment: MemoryDeployment, after?: string, isLate = false): Promise<RewrapPage> {
    const body = JSON.stringify({ fingerprint: await fingerprintOf(deployment.env.GUNWALE_ROOT_KEY!), after });
    const request = new Request('https://test', { method: 'POST', body });
    const call = { deployment, tenant: deployment.system, cluster: { metadata: { name: 'system' } }, request };
    return (await rewrap.POST!({ ...call, deadline: () => isLate } as never)).json();
  }

  it('takes eight clusters for each request, lists few more, and misses none', async () => {
    const deployment = await memoryDeployment();
    const names = Array.from({ length: 60 }, (_, index) => `a${100 + index}`);
    for (const name of names) await addCluster(deployment, name);
    const system = deployment.storage.shards.get('system')!;
    const list = vi.spyOn(system, 'list');
    const pages = [await requestPage(deployment)];
    expect((await list.mock.results[0]!.value).records.length).toBeLessThan(50);
    while (pages.at(-1)!.after !== undefined && pages.length < 20)
      pages.push(await requestPage(deployment, pages.at(-1)!.after));
    expect(pages.map(({ clusters }) => clusters.length)).toEqual([8, 8, 8, 8, 8, 8, 8, 6]);
    expect(pages.flatMap(({ clusters }) => clusters.map(({ name }) => name))).toEqual([...names, 'default', 'system']);
    list.mockRestore();
    useTinyPages(system);
    expect(await requestPage(deployment)).toMatchObject({ clusters: [{ name: 'a100' }], after: 'a100' });
  });

  it('writes no cluster after its deadline, and none twice', async () => {
    const deployment = await memoryDeployment();
    const tenant = deployment.open(initialRef((await addCluster(deployment, 'a')).cluster));
    await tenant.updateSettings((stored) => stored);
    deployment.env.GUNWALE_ROOT_KEY = `${generateRootKey()},${deployment.env.GUNWALE_ROOT_KEY}`;
    const propose = vi.spyOn(deployment.storage.shards.get(tenant.ref.uid)!, 'propose');
    const attempt = async (isLate: boolean): Promise<unknown[]> => [
      (await requestPage(deployment, undefined, isLate)).clusters[0],
      propose.mock.calls.length,
    ];
    expect(await attempt(true)).toEqual([{ name: 'a', error: new DeadlineExceededError().message }, 0]);
    expect(await attempt(false)).toEqual([{ name: 'a', rewrapped: true }, 1]);
    expect(await attempt(false)).toEqual([{ name: 'a', rewrapped: false }, 1]);
  });
});

async function addSecrets(keyspace: Keyspace, count: number, bytes = 1): Promise<void> {
  const batches = Array.from({ length: count }, (_, index) => put(`${SECRETS}${100 + index}`, 'a'.repeat(bytes)));
  await keyspace.propose({ conditions: [], operations: batches.flatMap(({ operations }) => operations) });
}

describe('a page of a rotation', () => {
  it('has at most 512 KiB and one record', async () => {
    const keyspace = memoryKeyspace();
    await addSecrets(keyspace, 8, 120_000);
    const { count, cursor } = await rewritePage(keyspace, keyspace.latestRevision() + 1, SECRETS);
    expect(count).toBeLessThanOrEqual(5);
    expect(cursor).toBe(`${SECRETS}${99 + count}`);
  });

  it('is written in batches of 64, without the records that have the new key', async () => {
    const keyspace = memoryKeyspace();
    await addSecrets(keyspace, 70);
    const revision = keyspace.latestRevision() + 1;
    await keyspace.propose(put(`${SECRETS}new`, 'a'));
    const propose = vi.spyOn(keyspace, 'propose');
    await rewritePage(keyspace, revision, SECRETS);
    expect(propose.mock.calls.map(([{ operations }]) => operations.length)).toEqual([64, 6]);
  });
});

describe('a run of a rotation', () => {
  async function start(secrets: number) {
    const deployment = await memoryDeployment();
    const cluster = await bareCluster(deployment);
    const clock = { now: Date.now(), msPerPage: 0 };
    deployment.now = () => new Date(clock.now);
    await addSecrets(cluster.tenant.keyspace(), secrets);
    useTinyPages(deployment.storage.shards.get(cluster.tenant.ref.uid)!);
    deployment.storage.intercept = (_, method) => {
      if (method === 'list') clock.now += clock.msPerPage;
    };
    const migrate = (keyVersion: number, eraser = {} as Eraser): Promise<StepResult> => {
      cluster.cluster.spec = { encryption: { keyVersion } };
      cluster.cluster.status = { encryption: { keyVersion: keyVersion - 1, migrating: false } };
      return reconcileEncryption(startRun(cluster), eraser);
    };
    return { cluster, clock, migrate };
  }

  it('ends after 32 steps while the clock stands still, or after 2 s, and the next one continues', async () => {
    const { clock, migrate } = await start(40);
    // The first step stores the key.
    expect((await migrate(2)).pending).toBe('encrypting Secrets: 31 done');
    clock.msPerPage = 1_000;
    expect((await migrate(2)).pending).toBe('encrypting Secrets: 33 done');
    clock.msPerPage = 0;
    expect((await migrate(2)).status?.encryption).toEqual({ keyVersion: 2, migrating: false });
  });

  it('asks a busy replica once, and pauses before the next run', async () => {
    const { cluster, clock, migrate } = await start(1);
    await cluster.tenant.updateSettings(({ encryption: _, ...rest }) => rest);
    const sweep = vi.fn(async () => [2]);
    const eraser = { members: async () => ({ applied: 9, highestId: 3 }), sweep, replace: async () => ({}) };
    expect([(await migrate(1, eraser)).dueAt, sweep.mock.calls.length]).toEqual([clock.now + 500, 1]);
  });
});
