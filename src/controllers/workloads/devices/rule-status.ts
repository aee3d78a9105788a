/** The condition `EvictionInProgress` of a DeviceTaintRule. */
import type { JsonObject } from '../../../machinery/api/object.ts';
import type { Eviction } from './eviction-plan.ts';

export interface RuleCounts {
  /** The pods that the rule evicts, or would if its effect were NoExecute. */
  pending: readonly Eviction[];
  evicted: number;
  /** Only for the effect None. */
  devices?: { published: number; allocated: number };
}

const counted = (count: number, one: string, many = `${one}s`): string => `${count} ${count === 1 ? one : many}`;

function stateOf(effect: string, { pending, evicted, devices }: RuleCounts): [reason: string, message: string] {
  const namespaces = new Set(pending.map(({ pod }) => pod.metadata.namespace));
  const where = counted(namespaces.size, 'namespace', 'different namespaces');
  if (devices !== undefined)
    return [
      'NoEffect',
      `${counted(devices.published, 'published device')} selected. ${counted(devices.allocated, 'allocated device')} selected. ` +
        `${counted(pending.length, 'pod')} would be evicted in ${where} if the effect was NoExecute. ` +
        'This information will not be updated again. Recreate the DeviceTaintRule to trigger an update.',
    ];
  if (effect !== 'NoExecute') return ['OtherEffect', 'Eviction only happens for the NoExecute effect.'];
  if (pending.length === 0) return [evicted > 0 ? 'Completed' : 'NotStarted', ''];
  return ['PodsPendingEviction', `${counted(pending.length, 'pod needs', 'pods need')} to be evicted in ${where}.`];
}

export function evictionCondition(effect: string, counts: RuleCounts): JsonObject {
  const [reason, message] = stateOf(effect, counts);
  const history = counts.evicted > 0 ? `${counted(counts.evicted, 'pod')} evicted since starting the controller.` : '';
  return {
    type: 'EvictionInProgress',
    status: reason === 'PodsPendingEviction' ? 'True' : 'False',
    reason,
    message: `${message} ${history}`.trim(),
  };
}
