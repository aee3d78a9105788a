import type { Condition } from '../../protocol/keyspace.ts';
import { ACTIVE, namespaceKey, namespaceRefusal } from '../admission/namespace-lifecycle.ts';
import { readConfirmed, type Scope, subject } from '../resources/scope.ts';

const needsLiveNamespace = ({ resource, ctx }: Scope): boolean =>
  resource.namespaced && !ctx.config?.admissionPlugins.disable.includes('NamespaceLifecycle');

/** The condition that a new object's namespace takes it, for resources that live in one. */
export function namespaceConditions(scope: Scope): Condition[] {
  if (!needsLiveNamespace(scope)) return [];
  return [{ type: 'field', key: namespaceKey(scope.namespace), field: 'status.phase', value: ACTIVE }];
}

/** Throws the refusal of a namespace that is missing or ending; admission asks that before anything else is checked. */
export async function requireLiveNamespace(scope: Scope): Promise<void> {
  if (!needsLiveNamespace(scope)) return;
  const record = await readConfirmed(scope.ctx, namespaceKey(scope.namespace));
  if (record?.meta.fields['status.phase'] !== ACTIVE) {
    throw namespaceRefusal(record, scope.namespace, subject(scope), scope.name);
  }
}
