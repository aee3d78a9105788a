/** Joins the rules of the roles that an aggregation rule selects into its role. */
import { builtinRow } from '../apiserver/admission/lookup.ts';
import { AGGREGATION_MANAGER } from '../apiserver/bootstrap/aggregated-roles.ts';
import { PAGE_BYTES } from '../keyspace/shared/pages.ts';
import { at, list, objects } from '../machinery/api/fields.ts';
import { matchesLabelSelector, requirementsOf } from '../machinery/api/label-selector.ts';
import { deepEqual, type JsonObject, type JsonValue, type KubeObject } from '../machinery/api/object.ts';
import type { Resource } from '../machinery/api/resource.ts';
import { MAX_BODY_BYTES } from '../machinery/codec/limits.ts';
import { decodeStored } from '../machinery/codec/stored.ts';
import type { ControllerClient } from './runtime/client.ts';
import { pathOf, unlessMissing } from './runtime/connection.ts';
import type { Outcome } from './runtime/outcome.ts';
import type { Sliced } from './runtime/step-meter.ts';
import { readView } from './runtime/views.ts';
import { retryLater } from './runtime/write.ts';

/** Roles may aggregate aggregated roles (view into edit into admin): so many turns at most. */
const MAX_TURNS = 10;

const clusterRoles = (): Resource => builtinRow('rbac.authorization.k8s.io/v1', 'clusterroles');

interface Role {
  name: string;
  labels: Readonly<Record<string, string>>;
  selectors: JsonObject[];
  bytes: number;
}

type Selecting = Pick<Role, 'name' | 'selectors'>;

/** By storage key. */
type Roles = ReadonlyMap<string, Role>;

const selectorsOf = (role: KubeObject): JsonObject[] => objects(at(role, 'aggregationRule', 'clusterRoleSelectors'));

const summarize = (role: KubeObject): Role => ({
  name: role.metadata.name ?? '',
  labels: role.metadata.labels ?? {},
  selectors: selectorsOf(role),
  bytes: JSON.stringify(role).length,
});

/** The keys of the selected roles in the order of their first selector, in batches of a page's size. */
function* selectedKeys(role: Selecting, roles: Roles): Sliced<string[][]> {
  yield 20 * roles.size;
  const unselected = new Map([...roles].filter(([, { name }]) => name !== role.name));
  const batches: string[][] = [];
  let room = 0;
  for (const selector of role.selectors) {
    for (const [key, { labels, bytes }] of unselected) {
      yield 0;
      if (!matchesLabelSelector(selector, labels)) continue;
      unselected.delete(key);
      if (bytes > room) {
        batches.push([]);
        room = PAGE_BYTES;
      }
      batches.at(-1)!.push(key);
      room -= bytes;
    }
  }
  return batches;
}

/** The distinct rules. It stops once they exceed a request's size, so that the write is rejected as all of them would be. */
async function selectedRules(cluster: ControllerClient, role: Selecting, roles: Roles): Promise<JsonValue[]> {
  const rules = new Map<string, JsonValue>();
  let bytes = 0;
  for (const keys of await cluster.meter.run(selectedKeys(role, roles))) {
    const { records } = await cluster.connection.keyspace.get(keys, { type: 'linearizable' });
    for (const rule of records.flatMap((record) => (record ? list(decodeStored(record).rules) : []))) {
      // Stored fields have a fixed order.
      const key = JSON.stringify(rule);
      if (!rules.has(key)) bytes += key.length;
      rules.set(key, rule);
    }
    if (bytes > MAX_BODY_BYTES) break;
  }
  return [...rules.values()];
}

function* isInCycle(role: Selecting, roles: Roles): Sliced<boolean> {
  const reached = new Set([role]);
  for (const from of reached)
    for (const key of (yield* selectedKeys(from, roles)).flat()) {
      const to = roles.get(key)!;
      if (to.name === role.name) return true;
      if (to.selectors.length > 0) reached.add(to);
    }
  return false;
}

function isReordering(distinct: readonly JsonValue[], before: readonly JsonValue[]): boolean {
  const known = new Set(before.map((rule) => JSON.stringify(rule)));
  return distinct.length === before.length && distinct.every((rule) => known.has(JSON.stringify(rule)));
}

/** Returns whether the role changed. */
async function aggregate(cluster: ControllerClient, name: string, roles: Roles): Promise<boolean> {
  const role = await cluster.get(clusterRoles(), '', name);
  if (role === undefined) return false;
  const selectors = selectorsOf(role);
  if (selectors.length === 0 || selectors.some((selector) => requirementsOf(selector) === undefined)) return false;
  const rules = await selectedRules(cluster, { name, selectors }, roles);
  if (deepEqual(rules, list(role.rules))) return false;
  // Roles that select each other can pass different orders around forever.
  if (isReordering(rules, list(role.rules)) && (await cluster.meter.run(isInCycle({ name, selectors }, roles))))
    return false;
  const applied = { apiVersion: 'rbac.authorization.k8s.io/v1', kind: 'ClusterRole', metadata: { name }, rules };
  const path = `${pathOf(clusterRoles(), '', name)}?fieldManager=${AGGREGATION_MANAGER}&force=true`;
  return unlessMissing(cluster.api.apply(path, applied)).then(() => true, retryLater(cluster, `ClusterRole ${name}`));
}

export async function aggregateClusterRoles(cluster: ControllerClient): Promise<Outcome> {
  for (let turn = 0; turn < MAX_TURNS; turn++) {
    const roles = await readView(cluster, { name: 'aggregation', resource: clusterRoles(), filter: {}, summarize });
    let changed = false;
    for (const { name, selectors } of roles.values())
      if (selectors.length > 0 && (await aggregate(cluster, name, roles))) changed = true;
    if (!changed) return 'done';
  }
  return 'later';
}
