/** Reads what decides about the backends of some routes: ReferenceGrants and policies. */
import { at, groupOf, objects, text } from '../../../machinery/api/fields.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { GATEWAY_GROUP } from '../../../machinery/meta/gateway.ts';
import { dnsLabelErrors } from '../../../machinery/meta/names.ts';
import { spend, temporary } from '../../../util/work-meter.ts';
import { decoded, type RecordReader } from '../route-records.ts';
import { relativeName } from '../services.ts';
import { listKind, tooLarge } from './attached.ts';
import { type GatewayKinds, prefixOf } from './kinds.ts';
import { Policies } from './policies.ts';
import type { BackendSpec, RouteSpec } from './route-spec.ts';

/** Of a table's routes, backends and policies, with its own. */
export const MAX_NAMESPACES = 16;
const MAX_POLICY_KINDS = 64;
const PAIR_STEPS = 100;

/** One side of a reference. */
interface End {
  group: string;
  kind: string;
  namespace: string;
}

export class Grants {
  readonly #pairs = new Set<string>();
  /** By the group and kind that is granted something: its namespaces, each with the one that grants it. */
  readonly #sources = new Map<string, Map<string, Set<string>>>();

  add({ metadata: { namespace = '' }, spec }: KubeObject): void {
    for (const from of objects(at(spec, 'from'))) {
      const [kind, source] = [`${text(from.group)}/${text(from.kind)}`, text(from.namespace)];
      if (dnsLabelErrors(source).length > 0) continue;
      const sources = this.#sources.get(kind) ?? new Map<string, Set<string>>();
      this.#sources.set(kind, sources.set(source, (sources.get(source) ?? new Set()).add(namespace)));
      for (const to of objects(at(spec, 'to'))) {
        spend(PAIR_STEPS);
        this.#pairs.add(JSON.stringify([kind, source, text(to.group), text(to.kind), namespace, text(to.name)]));
      }
    }
  }

  permits(from: End, to: End & { name: string }): boolean {
    const pair = [`${from.group}/${from.kind}`, from.namespace, to.group, to.kind, to.namespace];
    return (
      from.namespace === to.namespace || [to.name, ''].some((name) => this.#pairs.has(JSON.stringify([...pair, name])))
    );
  }

  /** The namespaces whose objects of a kind are granted anything, each with those that grant it. */
  sourcesOf(group: string, kind: string): ReadonlyMap<string, ReadonlySet<string>> {
    return this.#sources.get(`${group}/${kind}`) ?? new Map();
  }
}

export interface References {
  /** The namespace that `serviceNames` are relative to. */
  home: string;
  grants: Grants;
  policies: Policies;
  /** Those that a route names and may use. No other is read, so nothing tells whether it exists. */
  serviceNames: string[];
}

export const isService = ({ group, kind }: BackendSpec): boolean => group === '' && kind === 'Service';

export const isGranted = (grants: Grants, { namespace }: RouteSpec, backend: BackendSpec): boolean =>
  grants.permits({ group: GATEWAY_GROUP, kind: 'HTTPRoute', namespace }, backend);

function requireFew(namespaces: readonly string[]): void {
  if (new Set(namespaces).size > MAX_NAMESPACES)
    throw tooLarge(`its routes, backends and policies are in more than ${MAX_NAMESPACES} namespaces`);
}

export async function readGrants(reader: RecordReader, kinds: GatewayKinds, namespaces: string[]): Promise<Grants> {
  requireFew(namespaces);
  const lists = [...new Set(namespaces)].map((one) => listKind(reader, kinds, 'referencegrants', one));
  const [grants, records] = [new Grants(), (await Promise.all(lists)).flat()];
  reader.compute(() => {
    for (const record of records) temporary(() => grants.add(decoded(record)));
  });
  return grants;
}

/** A policy of another namespace counts if a ReferenceGrant names its kind, so that strangers cannot close a route. */
async function readPolicies(
  reader: RecordReader,
  kinds: GatewayKinds,
  namespaces: string[],
  grants: Grants,
): Promise<Policies> {
  if (kinds.policies.length > MAX_POLICY_KINDS)
    throw tooLarge(`the cluster has more than ${MAX_POLICY_KINDS} kinds of policies that may attach to them`);
  const places = kinds.policies.map((row) => [...namespaces, ...grants.sourcesOf(row.group, row.kind).keys()]);
  requireFew(places.flat());
  const prefixes = new Set(kinds.policies.flatMap((row, i) => places[i]!.map((one) => prefixOf(row, one))));
  const records = (await Promise.all([...prefixes].map((prefix) => reader.list({ prefix })))).flat();
  const permits = ({ apiVersion = '', kind = '', metadata }: KubeObject, namespace: string): boolean =>
    grants.sourcesOf(groupOf(apiVersion), kind).get(metadata.namespace!)?.has(namespace) === true;
  const policies = new Policies();
  reader.compute(() => {
    for (const record of records) policies.add(decoded(record), namespaces, permits);
  });
  return policies;
}

/** `hasGateways`: their policies are needed even if there is no route. */
export async function readReferences(
  reader: RecordReader,
  kinds: GatewayKinds,
  home: string,
  routes: readonly RouteSpec[],
  hasGateways = false,
): Promise<References> {
  if (routes.length === 0 && !hasGateways)
    return { home, grants: new Grants(), policies: new Policies(), serviceNames: [] };
  const uses = routes.flatMap((route) =>
    route.rules.flatMap(({ backends }) => backends.filter(isService).map((backend) => ({ route, backend }))),
  );
  const namespacesOf = (some: typeof uses): string[] => [
    ...new Set([home, ...routes.map(({ namespace }) => namespace), ...some.map(({ backend }) => backend.namespace)]),
  ];
  const named = namespacesOf(uses);
  const grants = await readGrants(reader, kinds, named.length > 1 || kinds.policies.length > 0 ? named : []);
  const granted = uses.filter(({ route, backend }) => isGranted(grants, route, backend));
  const names = granted.flatMap(({ backend: { namespace, name } }) =>
    name.includes('/') ? [] : relativeName(home, namespace, name),
  );
  const policies = await readPolicies(reader, kinds, namespacesOf(granted), grants);
  return { home, grants, policies, serviceNames: [...new Set(names)] };
}
