import { beforeEach, describe, expect, it } from 'vitest';
import { Cluster } from './support.ts';

const ROOT = '/apis/flowcontrol.apiserver.k8s.io/v1';
const group = { apiVersion: 'flowcontrol.apiserver.k8s.io/v1' };
let cluster: Cluster;

const schema = (name: string, level: string) =>
  cluster.api.create(`${ROOT}/flowschemas`, {
    ...group,
    kind: 'FlowSchema',
    metadata: { name },
    spec: { priorityLevelConfiguration: { name: level }, matchingPrecedence: 9000 },
  });
const level = (name: string) =>
  cluster.api.create(`${ROOT}/prioritylevelconfigurations`, {
    ...group,
    kind: 'PriorityLevelConfiguration',
    metadata: { name },
    spec: { type: 'Limited', limited: { nominalConcurrencyShares: 1, limitResponse: { type: 'Reject' } } },
  });
async function said(name: string): Promise<unknown> {
  await cluster.settle();
  const { status } = await cluster.api.get(`${ROOT}/flowschemas/${name}`);
  const { conditions } = status as { conditions: { type: string; status: string; reason: string; message: string }[] };
  expect(conditions.map(({ type }) => type)).toEqual(['Dangling']);
  return [conditions[0]!.status, conditions[0]!.reason, conditions[0]!.message.replace(/^.* named /, '')];
}

describe('the condition Dangling of a FlowSchema', () => {
  beforeEach(async () => {
    cluster = await Cluster.make('none');
  });

  it('follows its priority level', async () => {
    await schema('a', 'low');
    expect(await said('a')).toEqual(['True', 'NotFound', '"low" but there is no such object']);
    await level('low');
    expect(await said('a')).toEqual(['False', 'Found', '"low" and it exists']);
    await cluster.api.delete(`${ROOT}/prioritylevelconfigurations/low`, {});
    expect(await said('a')).toEqual(['True', 'NotFound', '"low" but there is no such object']);
  });

  it('follows the level that it names, by whoever it was changed', async () => {
    await schema('a', 'low');
    await cluster.settle();
    await cluster.api.mergePatch(`${ROOT}/flowschemas/a`, { spec: { priorityLevelConfiguration: { name: 'exempt' } } });
    expect(await said('a')).toEqual(['False', 'Found', '"exempt" and it exists']);
    await cluster.api.mergePatch(`${ROOT}/flowschemas/a/status`, {
      status: { conditions: [{ type: 'Dangling', status: 'True' }] },
    });
    expect(await said('a')).toEqual(['False', 'Found', '"exempt" and it exists']);
  });

  it('is applied by the manager that upstream names, and left alone where it is right', async () => {
    await schema('a', 'workload-low');
    await cluster.settle();
    const path = `${ROOT}/flowschemas/a`;
    const { metadata } = await cluster.api.get(path);
    const [status] = metadata.managedFields!.filter(({ operation }) => operation === 'Apply');
    expect([status!.manager, status!.subresource]).toEqual(['api-priority-and-fairness-config-consumer-v1', 'status']);
    await cluster.settle();
    expect((await cluster.api.get(path)).metadata.resourceVersion).toBe(metadata.resourceVersion);
    expect(await cluster.keyspace.work(10)).toEqual([]);
  });

  it('is corrected five times a minute against another writer, also across hibernation', async () => {
    const contradict = (name: string) =>
      cluster.api.mergePatch(`${ROOT}/flowschemas/${name}/status`, {
        status: { conditions: [{ type: 'Dangling', status: 'True', reason: 'Other', message: 'other' }] },
      });
    await schema('a', 'workload-low');
    await schema('c', 'workload-high');
    for (let round = 0; round < 10; round++) {
      await cluster.settle();
      await cluster.pass(1_000);
      cluster.evict();
      await contradict('a');
      await contradict('c');
    }
    expect(await said('a')).toEqual(['True', 'Other', 'other']);
    const writes = (name: string) => cluster.calls.filter(({ path }) => path.endsWith(`/flowschemas/${name}/status`));
    expect([writes('a').length, writes('c').length]).toEqual([5, 5]);

    await schema('b', 'workload-low');
    expect(await said('b')).toEqual(['False', 'Found', '"workload-low" and it exists']);
    await cluster.pass(50_000);
    expect(await said('a')).toEqual(['False', 'Found', '"workload-low" and it exists']);
    await cluster.idle();
  });
});
