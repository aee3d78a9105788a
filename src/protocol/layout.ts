/** The record in which a shard keeps the locations of its replicas. `default` has none until it is first moved. */
import type { Location, Placement } from './placement.ts';

export const LAYOUT_KEY = '/gunwale/layout';

export interface Layout {
  /** What the shard has, or is moving to. */
  placement: Placement;
  /** By replica id, removed ones included. An id is recorded before its object is first called, which fixes its location. */
  locations: Record<number, Location>;
}

export const encodeLayout = (layout: Layout): Uint8Array => new TextEncoder().encode(JSON.stringify(layout));
export const decodeLayout = (value: Uint8Array): Layout => JSON.parse(new TextDecoder().decode(value)) as Layout;

/** In ascending order. */
export const recordedIds = (layout: Layout | undefined): number[] => Object.keys(layout?.locations ?? {}).map(Number);
