import { AGGREGATION_MANAGER } from '../apiserver/bootstrap/aggregated-roles.ts';
import { recordsOf } from '../keyspace/pages.ts';
import { objects } from '../machinery/api/fields.ts';
import { requirementsOf } from '../machinery/api/label-selector.ts';
import { deepEqual, isObject, type JsonObject, type JsonValue, type KubeObject } from '../machinery/api/object.ts';
import { decodeStored } from '../machinery/codec/stored.ts';
import type { ListRequest, Requirement } from '../protocol/keyspace.ts';
import { ApiClient, type LoopConnection, unlessMissing } from './connection.ts';
import type { Outcome } from './outcome.ts';

const PREFIX = '/registry/clusterroles/';
const PATH = '/apis/rbac.authorization.k8s.io/v1/clusterroles';
/** Roles may aggregate aggregated roles (view into edit into admin): so many turns at most. */
const MAX_TURNS = 10;

function selectorsOf(role: KubeObject): JsonObject[] {
  const rule = isObject(role.aggregationRule) ? role.aggregationRule : {};
  return objects(rule.clusterRoleSelectors);
}

const rulesOf = (role: KubeObject): JsonValue[] => (Array.isArray(role.rules) ? role.rules : []);

/** Cluster role aggregation: joins the rules of the roles that an aggregation rule selects into the role. */
export class ClusterRoleAggregation {
  readonly #connection: LoopConnection;
  readonly #api: ApiClient;

  constructor(connection: LoopConnection) {
    this.#connection = connection;
    this.#api = new ApiClient(connection);
  }

  /** Brings all aggregated roles up to date. */
  async handle(): Promise<Outcome> {
    for (let turn = 0; turn < MAX_TURNS; turn++) {
      let changed = false;
      const aggregated: KubeObject[] = [];
      for await (const role of this.#list([])) if (selectorsOf(role).length > 0) aggregated.push(role);
      for (const role of aggregated) if (await this.#update(role)) changed = true;
      if (!changed) return 'done';
    }
    return 'later';
  }

  async *#list(labels: Requirement[]): AsyncGenerator<KubeObject, void> {
    const selector = { labels, fields: [] };
    const request: ListRequest = { prefix: PREFIX, limit: 0, consistency: { type: 'linearizable' }, selector };
    for await (const record of recordsOf(this.#connection.keyspace, request)) yield decodeStored(record);
  }

  async #update(role: KubeObject): Promise<boolean> {
    const rules: JsonValue[] = [];
    for (const selector of selectorsOf(role)) {
      const labels = requirementsOf(selector);
      if (labels === undefined) return false;
      for await (const other of this.#list(labels)) {
        if (other.metadata.name === role.metadata.name) continue;
        for (const rule of rulesOf(other)) if (!rules.some((r) => deepEqual(r, rule))) rules.push(rule);
      }
    }
    if (deepEqual(rules, rulesOf(role))) return false;
    const { name = '' } = role.metadata;
    const applied = { apiVersion: 'rbac.authorization.k8s.io/v1', kind: 'ClusterRole', metadata: { name }, rules };
    await unlessMissing(
      this.#api.apply(`${PATH}/${encodeURIComponent(name)}?fieldManager=${AGGREGATION_MANAGER}&force=true`, applied),
    );
    return true;
  }
}
