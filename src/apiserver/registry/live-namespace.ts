/** NamespaceLifecycle's checks of creates and updates. A write carries its check as a condition, which costs no read. */
import { holds } from '../../keyspace/layers/sharded.ts';
import { isEnabled } from '../../machinery/api/features.ts';
import type { StatusError } from '../../machinery/status/status.ts';
import type { Condition, StoredRecord } from '../../protocol/storage/keyspace.ts';
import { isReview } from '../admission/matching/reviews.ts';
import { ACTIVE, namespaceKey, namespaceRefusal } from '../admission/namespace-lifecycle.ts';
import { readConfirmed, type Scope, subject } from '../resources/scope.ts';

export interface NamespaceCheck {
  condition: Condition;
  /** Undefined if this record of the namespace meets the condition. */
  rejection: (namespace: StoredRecord | undefined) => StatusError | undefined;
}

/** What an operation needs of its namespace, if anything. */
export function namespaceCheck(scope: Scope, operation: 'CREATE' | 'UPDATE'): NamespaceCheck | undefined {
  const { ctx, resource, namespace, name } = scope;
  if (!resource.namespaced || isReview(resource.group, resource.resource)) return undefined;
  if (ctx.config.admissionPlugins.disable.includes('NamespaceLifecycle')) return undefined;
  if (operation === 'UPDATE' && isEnabled(ctx.config, 'UpdatesOutliveNamespace')) return undefined;
  const key = namespaceKey(namespace);
  const condition: Condition =
    operation === 'CREATE' ? { type: 'field', key, field: 'status.phase', value: ACTIVE } : { type: 'exists', key };
  return {
    condition,
    rejection: (record) =>
      holds(condition, record) ? undefined : namespaceRefusal(record, namespace, subject(scope), name),
  };
}

export const conditionsOf = (check: NamespaceCheck | undefined): Condition[] => (check ? [check.condition] : []);

/** For a create that proposes nothing. Throws 404 if its namespace is missing, and 403 if that is terminating. */
export async function requireLiveNamespace(scope: Scope): Promise<void> {
  const check = namespaceCheck(scope, 'CREATE');
  const rejection = check?.rejection(await readConfirmed(scope.ctx, check.condition.key));
  if (rejection !== undefined) throw rejection;
}
