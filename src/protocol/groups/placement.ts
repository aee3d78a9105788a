/** Where a tenant's Durable Objects are created. `default` and `system` start out as `GUNWALE_PLACEMENT` says. */
import * as v from 'valibot';
import { CREATED_UID_PREFIX, traitsOf } from '../cluster-traits.ts';

/** Cloudflare's location hints for Durable Objects. */
export const LOCATIONS = [
  'wnam',
  'enam',
  'sam',
  'weur',
  'eeur',
  'apac',
  'apac-ne',
  'apac-se',
  'oc',
  'afr',
  'me',
] as const;
/** Append only: the host names of Ingresses hold a position in it. */
export const JURISDICTIONS = ['eu', 'us', 'fedramp', 'fedramp-high'] as const;

export type Location = (typeof LOCATIONS)[number];

/** A function, so that the console's bundle can leave it and its library out. */
const placementSchema = () =>
  v.object({
    replicas: v.picklist([1, 3, 5]),
    /** Replicas take these in turn. The leader prefers the first. */
    locations: v.pipe(v.array(v.picklist(LOCATIONS)), v.minLength(1), v.maxLength(5)),
    /** Part of every object's id, so it cannot change once the cluster exists. */
    jurisdiction: v.exactOptional(v.picklist(JURISDICTIONS)),
  });

export type Placement = v.InferOutput<ReturnType<typeof placementSchema>>;

export const LOCATIONS_WITHIN: Record<NonNullable<Placement['jurisdiction']>, Location[]> = {
  eu: ['weur', 'eeur'],
  us: ['wnam', 'enam'],
  fedramp: ['wnam', 'enam'],
  'fedramp-high': ['wnam', 'enam'],
};

/** Throws an Error that names the invalid field. */
export function parsePlacement(text: string): Placement {
  const result = v.safeParse(v.pipe(v.string(), v.parseJson(), placementSchema()), text);
  if (result.success) return result.output;
  const [issue] = result.issues;
  throw new Error(['GUNWALE_PLACEMENT', v.getDotPath(issue), issue.message].filter(Boolean).join(': '));
}

let cached: { text: string; placement: Placement } | undefined;

/** The deployment's placement; undefined where none is set, as under `gunwale start`. */
export function placementOf({ GUNWALE_PLACEMENT: text }: { GUNWALE_PLACEMENT?: string }): Placement | undefined {
  if (text === undefined) return undefined;
  if (cached?.text !== text) cached = { text, placement: parsePlacement(text) };
  return cached.placement;
}

/** Until a shard has a `Layout`, a replica's location follows from its id: with three replicas, ids 1, 4, 7 … are in the first. */
export function locationOf({ replicas, locations }: Placement, id: number): Location {
  return locations[((id - 1) % replicas) % locations.length]!;
}

/** Whether a replica is where the leader should be. */
export function isInFirstLocation(placement: Placement, id: number): boolean {
  return locationOf(placement, id) === placement.locations[0];
}

/** Whether the replicas are in more than one location. */
export function isSpread(placement: Placement | undefined): boolean {
  if (placement === undefined) return false;
  const { replicas, locations } = placement;
  return locations.some((location, index) => index < replicas && location !== locations[0]);
}

/** The replica ids of a new shard. */
export function firstMembers({ replicas }: Pick<Placement, 'replicas'>): number[] {
  return Array.from({ length: replicas }, (_, index) => index + 1);
}

/** One location per replica, the leader's first. */
export const replicaLocations = (placement: Placement): Location[] =>
  firstMembers(placement).map((id) => locationOf(placement, id));

/** The uid of the tenant behind a `Cluster` object. It names the jurisdiction, so that every object's name does. */
export function tenantUidOf(objectUid: string, jurisdiction?: Placement['jurisdiction']): string {
  return `${CREATED_UID_PREFIX}${objectUid}${jurisdiction === undefined ? '' : `--${jurisdiction}`}`;
}

/** The inverse of {@link tenantUidOf}. */
export const tenantUidParts = (uid: string): { objectUid: string; jurisdiction: Placement['jurisdiction'] } => ({
  objectUid: uid.slice(CREATED_UID_PREFIX.length).split('--')[0]!,
  jurisdiction: JURISDICTIONS.find((suffix) => uid.endsWith(`--${suffix}`)),
});

/** The placement that the bindings give a tenant: none for a managed one. */
export function deployedPlacement(env: { GUNWALE_PLACEMENT?: string }, tenant: string): Placement | undefined {
  return traitsOf(tenant).inDirectory ? undefined : placementOf(env);
}

/** The stub of a tenant's object. A new object is created at `location`; with null, or where the tenant has none, beside the caller. */
export function tenantObject(
  env: { GUNWALE_PLACEMENT?: string },
  namespace: DurableObjectNamespace,
  tenant: string,
  name: string,
  location: Location | null | undefined = deployedPlacement(env, tenant)?.locations[0],
  retry?: { maxRetries: number },
): DurableObjectStub {
  const jurisdiction = traitsOf(tenant).inDirectory
    ? tenantUidParts(tenant).jurisdiction
    : placementOf(env)?.jurisdiction;
  const restricted = jurisdiction === undefined ? namespace : restrict(namespace, jurisdiction);
  const options = { ...(location && { locationHint: location }), ...(retry && { retry }) };
  return location || retry ? restricted.getByName(name, options) : restricted.getByName(name);
}

/** Local workerd has no jurisdictions. Any other error must not place an object outside its own. */
function restrict(namespace: DurableObjectNamespace, jurisdiction: DurableObjectJurisdiction): DurableObjectNamespace {
  try {
    return namespace.jurisdiction(jurisdiction);
  } catch (error) {
    if (String(error).includes('not implemented in workerd')) return namespace;
    throw error;
  }
}
