import { type Location, locationOf, type Placement } from '../groups/placement.ts';

export const LAYOUT_KEY = '/gunwale/layout';

export interface Layout {
  /** What the shard has, or is moving to. */
  placement: Placement;
  /** By replica id, removed ones included. An id is recorded before its object is first called, which fixes its location. */
  locations: Record<number, Location>;
  /** Set from the start of a move until its result is published and the removed replicas are purged. */
  moving?: true;
  /** Members up to this id are to be replaced even where they are in the right location. */
  replaceThrough?: number;
}

/** In ascending order. */
export const recordedIds = (layout: Layout | undefined): number[] => Object.keys(layout?.locations ?? {}).map(Number);

/** The layout of a shard that was never moved. */
export function firstLayout(placement: Placement, highestId: number = placement.replicas): Layout {
  const ids = Array.from({ length: highestId }, (_, index) => index + 1);
  return { placement, locations: Object.fromEntries(ids.map((id) => [id, locationOf(placement, id)])) };
}
