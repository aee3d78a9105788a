/** Chooses the placement of a new deployment and protects that of an existing one. */
import { UsageError } from '../../local/usage.ts';
import { LOCATIONS_WITHIN, type Location, type Placement } from '../../protocol/groups/placement.ts';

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

/** Locations without Durable Objects, and where their objects may be created. Cloudflare names the place only for `sam`. */
const NEARBY: Partial<Record<Location, Location[]>> = {
  sam: ['enam'],
  afr: ['weur', 'eeur'],
  me: ['eeur', 'weur', 'apac'],
};

/** Undefined if Cloudflare has Durable Objects in all of the locations. */
export function locationWarning(locations: readonly Location[] = []): string | undefined {
  const wanted = [...new Set(locations)];
  const empty = wanted.filter((location) => location in NEARBY);
  if (empty.length === 0) return undefined;
  const vague: Location[] = empty.filter((location) => location !== 'sam');
  const known = new Set(wanted.filter((each) => !vague.includes(each)).map((each) => NEARBY[each]?.[0] ?? each));
  const fewest = known.size + (vague.every((each) => NEARBY[each]!.some((near) => known.has(near))) ? 0 : 1);
  const moves = empty.map((each) => `${each} to ${each === 'sam' ? 'enam' : 'a nearby region'}`).join(', ');
  const warning = `Cloudflare runs no Durable Objects in ${empty.join(', ')}, and sends replicas from ${moves}.`;
  if (fewest === wanted.length) return warning;
  const span = `${vague.length > 0 ? 'may span' : 'span'} only ${fewest} region${fewest === 1 ? '' : 's'}`;
  return `${warning} The replicas then ${span} instead of ${wanted.length}.`;
}
