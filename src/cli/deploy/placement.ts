/** Chooses the placement of a new deployment and protects that of an existing one. */
import { UsageError } from '../../local/usage.ts';
import { LOCATIONS_WITHIN, type Location, type Placement } from '../../protocol/placement.ts';

export const PLACEMENT_FLAGS = ['replicas', 'locations', 'jurisdiction'] as const;

const DEFAULT_LOCATIONS: Location[] = ['wnam', 'enam', 'weur'];

export function choosePlacement(given: Partial<Placement>, existing: Placement | undefined): Placement {
  if (existing === undefined) return newPlacement(given);
  const changed = PLACEMENT_FLAGS.find(
    (name) => given[name] !== undefined && String(given[name]) !== String(existing[name]),
  );
  if (changed === undefined) return existing;
  const was = existing[changed] === undefined ? `no --${changed}` : `--${changed} ${existing[changed]}`;
  const instead =
    changed === 'jurisdiction'
      ? 'pass it to gunwale cluster create'
      : 'move the cluster with gunwale cluster update default';
  throw new UsageError(
    `This deployment was created with ${was}, which a deploy cannot change: omit --${changed}, or ${instead}.`,
  );
}

function newPlacement({ replicas = 3, locations: given, jurisdiction }: Partial<Placement>): Placement {
  const allowed = jurisdiction && LOCATIONS_WITHIN[jurisdiction];
  const locations = given ?? (allowed ?? DEFAULT_LOCATIONS).slice(0, replicas);
  if (locations.length > replicas)
    throw new UsageError(
      `--locations has ${locations.length} entries but --replicas is ${replicas}: give at most one per replica.`,
    );
  const outside = allowed && locations.find((location) => !allowed.includes(location));
  if (outside)
    throw new UsageError(`${outside} is outside --jurisdiction ${jurisdiction}: use --locations ${allowed}.`);
  return { replicas, locations, ...(jurisdiction && { jurisdiction }) };
}
