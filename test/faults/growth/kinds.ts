/** Everything that can be written through the API, with valid objects to start from. */
import type { Schema } from '../../../src/machinery/api/schema.ts';
import { isJson, type Json, type Sample } from './corpus.ts';
import { definitions, type Places, table } from './places.ts';
import { CLUSTER, type Facts, SYSTEM } from './protocol.ts';
import { CLUSTER_SEEDS, OBJECT_SEEDS, WIDGET, WIDGET_SCHEMA } from './seeds.ts';

export const NAME = 'grown';

export interface Kind {
  /** `apiVersion kind`. */
  id: string;
  apiVersion: string;
  kind: string;
  resource: string;
  collection: string;
  namespaced: boolean;
  verbs: string[];
  subresources: Record<string, { kind: string; group?: string; version?: string; verbs: string[] }>;
  schema: Schema;
  isBuiltIn: boolean;
  /** The smallest first. */
  seeds: Json[];
}

type Row = Pick<Kind, 'kind' | 'namespaced' | 'verbs'> & Partial<Pick<Kind, 'subresources'>>;

const VERBS = ['create', 'delete', 'deletecollection', 'get', 'list', 'patch', 'update', 'watch'];
const CHANGED = { verbs: ['get', 'patch', 'update'] };

const apiVersionOf = (group: string, version: string): string => (group === '' ? version : `${group}/${version}`);

const SCHEMAS: ReadonlyMap<string, Schema> = new Map(
  Object.entries(definitions).flatMap(([$ref, schema]) =>
    (schema['x-kubernetes-group-version-kind'] ?? []).map(({ group, version, kind }): [string, Schema] => [
      `${apiVersionOf(group, version)} ${kind}`,
      { $ref },
    ]),
  ),
);

export const schemaFor = (apiVersion: string, kind: string): Schema => SCHEMAS.get(`${apiVersion} ${kind}`)!;

function kindOf(cluster: string, apiVersion: string, resource: string, row: Row, schema?: Schema): Kind {
  const { kind, namespaced, verbs, subresources = {} } = row;
  const prefix = `${cluster}/${apiVersion.includes('/') ? 'apis' : 'api'}/${apiVersion}`;
  const metadata = { $ref: 'io.k8s.apimachinery.pkg.apis.meta.v1.ObjectMeta' };
  return {
    ...{ id: `${apiVersion} ${kind}`, apiVersion, kind, resource, namespaced, verbs, subresources },
    collection: `${prefix}${namespaced ? '/namespaces/default' : ''}/${resource}`,
    schema: schema ? { ...schema, properties: { metadata, ...schema.properties } } : schemaFor(apiVersion, kind),
    isBuiltIn: schema === undefined,
    seeds: [],
  };
}

/** The names of these kinds follow from their spec. */
const keepsName = ({ kind }: Kind): boolean => ['CustomResourceDefinition', 'APIService', 'IPAddress'].includes(kind);

function seedOf(kind: Kind, object: Json): Json {
  const { namespace: _, resourceVersion: __, uid: ___, ...given } = isJson(object.metadata) ? object.metadata : {};
  const isNamed = kind.verbs.includes('get') || given.name !== undefined;
  const metadata = { ...given, ...(isNamed && !keepsName(kind) && { name: NAME }) };
  return { ...object, apiVersion: kind.apiVersion, kind: kind.kind, metadata };
}

/** Teaches `places` the samples, too. Pod comes first, so that the types it shares are grown in it. */
export function readKinds(corpus: readonly Sample[], facts: Facts, places: Places): Kind[] {
  const { groupVersions } = table<{ groupVersions: Record<string, { resources: Record<string, Row> }> }>('resources');
  const kinds = Object.entries(groupVersions)
    .filter(([apiVersion]) => !/alpha|beta/.test(apiVersion))
    .flatMap(([apiVersion, { resources }]) =>
      Object.entries(resources).map(([resource, row]) => kindOf(CLUSTER, apiVersion, resource, row)),
    )
    // A Binding is grown as a subresource of pods.
    .filter(({ kind, verbs }) => verbs.includes('create') && kind !== 'Binding')
    .sort((a, b) => Number(b.kind === 'Pod') - Number(a.kind === 'Pod'));
  const subresources = {
    status: { kind: 'Widget', ...CHANGED },
    scale: { kind: 'Scale', group: 'autoscaling', version: 'v1', ...CHANGED },
  };
  const widget = { kind: 'Widget', namespaced: true, verbs: VERBS, subresources };
  const cluster = { kind: 'Cluster', namespaced: false, verbs: VERBS };
  kinds.push(
    kindOf(CLUSTER, 'growth.test/v1', 'widgets', widget, WIDGET_SCHEMA),
    kindOf(SYSTEM, 'tenancy.gunwale.dev/v1', 'clusters', cluster, facts.clusterSchema),
  );
  const own: Record<string, Json[]> = {
    ...OBJECT_SEEDS,
    'growth.test/v1 Widget': [{ spec: {} }, WIDGET],
    'tenancy.gunwale.dev/v1 Cluster': CLUSTER_SEEDS,
  };
  for (const kind of kinds) {
    const collection = kind.collection.slice(CLUSTER.length);
    const created: Json[] = [];
    for (const seed of own[kind.id] ?? []) places.learn(kind.id, kind.schema, seed, true);
    for (const { method, path, body, accepted } of corpus) {
      if (body === undefined || !`${path}/`.startsWith(`${collection}/`)) continue;
      const subresource = kind.subresources[path.slice(collection.length).split('/')[2] ?? ''];
      if (path.slice(collection.length).split('/').length > 2 && subresource?.kind !== kind.kind) continue;
      places.learn(kind.id, kind.schema, body, accepted);
      if (accepted && method === 'POST' && path === collection) created.push(body);
    }

    const bySize = created
      .map((body) => seedOf(kind, body))
      .sort((a, b) => JSON.stringify(a).length - JSON.stringify(b).length);
    kind.seeds = [...(own[kind.id] ?? []).map((seed) => seedOf(kind, seed)), ...bySize];
    if (kind.seeds.length === 0) kind.seeds.push(seedOf(kind, {}));
  }
  return kinds;
}
