import type { Features } from '../../../machinery/api/features.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import type { ResourceList } from '../../../machinery/api/resource-lists.ts';
import type { Attributes } from '../../context/context.ts';

/** One requirement of a quota's scopes. */
export interface ScopeRequirement {
  scopeName: string;
  operator: string;
  values: readonly string[];
}

/** A write that a quota may have to count. */
export interface Write {
  operation: Attributes['operation'];
  subresource: string;
  object: KubeObject;
  old: KubeObject | undefined;
}

/** How objects of one resource count for quotas. */
export interface Evaluator {
  /** Set if every object counts the same, so that a recount needs only keys. */
  ignoresContent?: true;
  /** Set if a write of the status is rejected at the limit too, instead of only being counted. */
  limitsStatus?: true;
  /**
   * The entries for which this write's usage depends on other objects. A quota that has one is written even if its
   * usage stays the same, so that concurrent writes and recounts conflict and are decided again.
   */
  dependentEntries?: readonly string[];
  /** Whether such a write can make objects count for more. */
  handles: (write: Write) => boolean;
  /** Whether an entry of a quota counts these objects. */
  counts: (name: string) => boolean;
  /** Whether an object is in a scope. */
  inScope: (requirement: ScopeRequirement, object: KubeObject) => boolean;
  /** What an object lacks to be counted by these entries of a quota, as a sentence. */
  lacks?: (names: readonly string[], object: KubeObject) => string | undefined;
  /** What an object counts for. */
  usage: (object: KubeObject, now: Date, gates: Features | undefined) => ResourceList;
}

/** Whether a requirement holds for a value that an object has in that scope (empty: none). */
export function requirementHolds({ operator, values }: ScopeRequirement, value: string): boolean {
  if (operator === 'Exists') return value !== '';
  if (operator === 'DoesNotExist') return value === '';
  if (operator === 'In') return value !== '' && values.includes(value);
  return value === '' || !values.includes(value);
}
