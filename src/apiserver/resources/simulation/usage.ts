/** The annotations that say how much a simulated pod uses. */
import { QuantityError, unitsOf } from '../../../machinery/api/quantity.ts';

export type MetricName = 'cpu' | 'memory';
export const METRIC_NAMES: readonly MetricName[] = ['cpu', 'memory'];
/** CPU is counted in nanocores, and memory in bytes. */
const EXPONENTS = { cpu: -9, memory: 0 };
const MAX_LENGTH = 1_024;
const MAX_AMOUNT = 10n ** 18n;

export interface Amount {
  /** Undefined for the pod's first container. */
  container: string | undefined;
  name: MetricName;
  units: bigint;
}

export const AMOUNTS_RULE = 'must be amounts such as cpu=250m,memory=128Mi, or proxy/cpu=50m for one container';

function amountOf(term: string): Amount | undefined {
  const [, container, name, quantity] = /^(?:([a-z0-9-]+)\/)?(cpu|memory)=([\w.+]{1,32})$/.exec(term.trim()) ?? [];
  if (quantity === undefined) return undefined;
  try {
    const units = unitsOf(quantity, EXPONENTS[name as MetricName]);
    return units <= MAX_AMOUNT ? { container, name: name as MetricName, units } : undefined;
  } catch (error) {
    if (error instanceof QuantityError) return undefined;
    throw error;
  }
}

/** Undefined if the text breaks {@link AMOUNTS_RULE}. Without text there are none. */
export function parseAmounts(text: string | undefined): Amount[] | undefined {
  if (text === undefined) return [];
  const amounts = text.length > MAX_LENGTH ? [undefined] : text.split(',').map(amountOf);
  return amounts.every((one) => one !== undefined) ? amounts : undefined;
}

/** The workloads that can have a load, by kind. */
export const LOADED_KINDS: ReadonlyMap<string, [groupVersion: string, resource: string]> = new Map([
  ['Deployment', ['apps/v1', 'deployments']],
  ['StatefulSet', ['apps/v1', 'statefulsets']],
  ['DaemonSet', ['apps/v1', 'daemonsets']],
  ['ReplicaSet', ['apps/v1', 'replicasets']],
  ['ReplicationController', ['v1', 'replicationcontrollers']],
]);
