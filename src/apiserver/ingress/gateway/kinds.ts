/** Which of a cluster's custom resources concern the edge: those of the Gateway API, and the policies that attach to it. */
import { at, mapOf } from '../../../machinery/api/fields.ts';
import type { JsonValue } from '../../../machinery/api/object.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import { compareVersions } from '../../../machinery/api/version.ts';
import { GATEWAY_GROUP, GATEWAY_RESOURCES, TARGET_FIELDS } from '../../../machinery/meta/gateway.ts';
import type { PolicyBundle } from '../../policy/bundle.ts';

export type GatewayResource = (typeof GATEWAY_RESOURCES)[number];

/** Its `targetRef` names the workload that it releases. */
const NOT_POLICIES = ['flagger.app/Canary'];

export interface GatewayKinds {
  /** In the most stable version of each. */
  rows: ReadonlyMap<GatewayResource, Resource>;
  policies: Resource[];
  /** Equal for the same kinds. */
  version: string;
}

export const NO_KINDS: GatewayKinds = { rows: new Map(), policies: [], version: '' };

/** By its schema, because not all policies have the label that the specification asks for. */
function mayAttach({ group, kind, custom }: Resource): boolean {
  if (NOT_POLICIES.includes(`${group}/${kind}`)) return false;
  return [...custom!.schemas.values()].some((given) => {
    const schema = given as JsonValue | undefined;
    const spec = at(schema, 'properties', 'spec');
    const isOpen = schema === undefined || at(spec ?? schema, 'x-kubernetes-preserve-unknown-fields') === true;
    const fields = mapOf(at(spec, 'properties'));
    return TARGET_FIELDS.some((name) => Object.hasOwn(fields, name)) || (isOpen && kind.endsWith('Policy'));
  });
}

export function kindsAmong(custom: readonly Resource[]): GatewayKinds {
  const versions = Map.groupBy(custom, ({ storage }) => storage!.prefix);
  const all = [...versions.values()].map((rows) => rows.sort((a, b) => compareVersions(a.version, b.version))[0]!);
  const rows = new Map(
    GATEWAY_RESOURCES.flatMap((name) =>
      all.filter(({ group, resource }) => group === GATEWAY_GROUP && resource === name).map((row) => [name, row]),
    ),
  );
  if (rows.size === 0) return NO_KINDS;
  const policies = all.filter(mayAttach);
  return { rows, policies, version: [...rows.values(), ...policies].map(({ storage }) => storage!.prefix).join() };
}

const known = new WeakMap<object, GatewayKinds>();

export function kindsOf({ resources }: Pick<PolicyBundle, 'resources'>): GatewayKinds {
  const kinds = known.get(resources) ?? kindsAmong([...resources.values()].flatMap((rows) => [...rows.values()]));
  known.set(resources, kinds);
  return kinds;
}

/** The keys of a resource, in one namespace or in all. */
export const prefixOf = ({ storage, namespaced }: Resource, namespace = ''): string =>
  `${storage!.prefix}/${namespaced && namespace ? `${namespace}/` : ''}`;
