/** Where a deployment's Durable Objects are created: the `GUNWALE_PLACEMENT` variable that `gunwale deploy` sets. */
import * as v from 'valibot';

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
export const JURISDICTIONS = ['eu', 'us', 'fedramp', 'fedramp-high'] as const;

export type Location = (typeof LOCATIONS)[number];

const placementSchema = v.object({
  replicas: v.picklist([1, 3, 5]),
  /** Replicas take these in turn. The leader prefers the first. */
  locations: v.pipe(v.array(v.picklist(LOCATIONS)), v.minLength(1), v.maxLength(5)),
  /** Part of every object's id, so it cannot change once the cluster exists. */
  jurisdiction: v.exactOptional(v.picklist(JURISDICTIONS)),
});

export type Placement = v.InferOutput<typeof placementSchema>;

const placementText = v.pipe(v.string(), v.parseJson(), placementSchema);

/** Throws an Error that names the invalid field. */
export function parsePlacement(text: string): Placement {
  const result = v.safeParse(placementText, text);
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

/** A replica's location follows from its id: with three replicas, ids 1, 4, 7 … are in the first. */
export function locationOf({ replicas, locations }: Placement, id: number): Location {
  return locations[((id - 1) % replicas) % locations.length]!;
}

/** Whether a replica is where the leader should be. */
export function isInFirstLocation(placement: Placement, id: number): boolean {
  return locationOf(placement, id) === placement.locations[0];
}

/** The stub of a named object, created beside replica `id` if it does not exist yet. */
export function placedObject(
  namespace: DurableObjectNamespace,
  name: string,
  placement: Placement | undefined,
  id = 1,
): DurableObjectStub {
  if (placement === undefined) return namespace.getByName(name);
  const restricted = placement.jurisdiction === undefined ? namespace : namespace.jurisdiction(placement.jurisdiction);
  return restricted.getByName(name, { locationHint: locationOf(placement, id) });
}
