/** What the control plane of a newer release writes by itself. It is removed in a rollback, and never prevents one. */

import { isProtected } from '../../apiserver/bootstrap/revise.ts';
import { bootstrapTable } from '../../apiserver/config/bootstrap-table.ts';
import type { ApiSettings } from '../../apiserver/config/served-apis.ts';
import { policyRules } from '../../apiserver/policy/rbac-index.ts';
import { uncoveredRules } from '../../apiserver/registry/auth/escalation.ts';
import { type Gate, isEnabled } from '../../machinery/api/features.ts';
import { at, list, mapOf, objects } from '../../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../../machinery/api/object.ts';
import type { VersionChange } from './change.ts';

/** Returns the object itself to keep it unchanged, and undefined to delete it. */
type Undo = (object: KubeObject) => KubeObject | undefined;

function withoutCondition(object: KubeObject, type: string): KubeObject {
  const { conditions, ...status } = mapOf(object.status);
  const kept = objects(conditions).filter((one) => one.type !== type);
  if (kept.length === list(conditions).length) return object;
  return { ...object, status: { ...status, ...(kept.length > 0 && { conditions: kept }) } };
}

/** By kind: what a controller writes while its gate is on. No table tells this. */
const CONTROLLED: ReadonlyMap<string | undefined, { gate: Gate; undo: Undo }> = new Map([
  [
    'ClusterTrustBundle',
    {
      gate: 'ClusterTrustBundle',
      undo: (bundle) =>
        at(bundle, 'spec', 'signerName') === 'kubernetes.io/kube-apiserver-serving' ? undefined : bundle,
    },
  ],
  [
    'PersistentVolumeClaim',
    { gate: 'PersistentVolumeClaimUnusedSinceTime', undo: (claim) => withoutCondition(claim, 'Unused') },
  ],
]);

const idOf = ({ kind, metadata }: KubeObject): string => `${kind}/${metadata.namespace ?? ''}/${metadata.name}`;

const tables = new WeakMap<ApiSettings, ReadonlyMap<string, KubeObject>>();

function defaultsOf(settings: ApiSettings): ReadonlyMap<string, KubeObject> {
  if (!tables.has(settings)) {
    const all = (Object.values(bootstrapTable(settings)).filter(Array.isArray) as KubeObject[][]).flat();
    tables.set(settings, new Map(all.map((object) => [idOf(object), object])));
  }
  return tables.get(settings)!;
}

/** Rules that users added stay. */
function withOlderRules(role: KubeObject, newer: KubeObject, older: KubeObject): KubeObject {
  const grants = ({ rules }: KubeObject, rule: JsonObject): boolean =>
    uncoveredRules(policyRules(rules), policyRules([rule])).length === 0;
  const kept = objects(role.rules).filter((rule) => !grants(newer, rule) || grants(older, rule));
  if (kept.length === list(role.rules).length) return role;
  const missing = uncoveredRules(policyRules(kept), policyRules(older.rules)) as unknown as JsonObject[];
  return { ...role, rules: [...kept, ...missing] };
}

export function withoutOwnWrites({ from, to }: VersionChange, object: KubeObject): KubeObject | undefined {
  const controlled = CONTROLLED.get(object.kind);
  if (controlled !== undefined) return isEnabled(to, controlled.gate) ? object : controlled.undo(object);
  const [newer, older] = [defaultsOf(from).get(idOf(object)), defaultsOf(to).get(idOf(object))];
  if (newer === undefined || isProtected(object)) return object;
  // An aggregated API may have taken over the name of a built-in version.
  if (older === undefined) return at(object, 'spec', 'service') === undefined ? undefined : object;
  return withOlderRules(object, newer, older);
}
