import { describe, expect, test } from 'vitest';
import { tolerates } from '../../../../src/controllers/workloads/placement.ts';
import { NODES, PODS } from '../objects.ts';
import { addNode, schedule } from './scheduler-support.ts';
import { APPS, items, template, workloadCluster } from './support.ts';

const selector = { matchLabels: { app: 'web' } };

describe('TaintTolerationComparisonOperators', () => {
  const features = { featureGates: { TaintTolerationComparisonOperators: true } };

  test.each([
    ['10', 'Gt', '9', true],
    ['9', 'Gt', '9', false],
    ['9', 'Lt', '9', false],
    ['0', 'Gt', '-1', true],
    ['9007199254740992', 'Lt', '9007199254740993', true],
    ['9223372036854775808', 'Gt', '0', false],
    ['010', 'Gt', '9', false],
    ['', 'Lt', '9', false],
    ['high', 'Gt', '9', false],
  ])('the taint "%s" under %s %s is tolerated: %s', (value, operator, bound, expected) => {
    const pair = [
      { key: 'a', operator, value: bound },
      { key: 'a', value },
    ] as const;
    expect([tolerates(...pair, features), tolerates(...pair, undefined)]).toEqual([expected, false]);
  });

  test('the scheduler, DaemonSets and eviction compare', async () => {
    const cluster = await workloadCluster(features);
    const taints = (value: string) => [{ key: 'level', value, effect: 'NoExecute' }];
    await addNode(cluster, 'low', { taints: taints('1') });
    await addNode(cluster, 'high', { taints: taints('10') });
    const tolerations = [{ key: 'level', operator: 'Gt', value: '5' }];
    expect(await schedule(cluster, 'p', { tolerations })).toBe('high');
    const spec = { selector, template: template(selector.matchLabels, { tolerations }) };
    await cluster.api.create(`${APPS}/daemonsets`, { metadata: { name: 'd' }, spec });
    const running = async (): Promise<string[]> => {
      await cluster.settle();
      return (await items(cluster, PODS)).flatMap((pod) => (pod.metadata.deletionTimestamp ? [] : [pod.spec.nodeName]));
    };
    expect(await running()).toEqual(['high', 'high']);
    await cluster.api.mergePatch(`${NODES}/high`, { spec: { taints: taints('5') } });
    expect(await running()).toEqual([]);
  });
});
