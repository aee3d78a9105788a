/**
 * Distinguishes Raft groups of the same name: one that was bootstrapped separately, or left behind by a recovery. Their
 * replicas must ignore each other, because their logs can differ at the same term and index.
 */

/** The last time that a group was rebuilt from one replica. */
export interface Recovery {
  /** Its time in ms, and above that of any earlier recovery. */
  epoch: number;
  survivor: number;
  /** The highest replica id before it. All ids up to here but the survivor's are fenced. */
  fencedThrough: number;
  /** The voters before it. */
  voters: number[];
}

export interface Group {
  /** Unknown to replicas that joined under an earlier release, and to those that they let in. */
  id?: string | undefined;
  recovery?: Recovery | undefined;
  /** Bootstrapped for a rebuild from a backup: it serves no objects until it has settings. */
  rebuilt?: true;
}

/** What a replica says about itself in each call to a peer. */
export interface GroupTag {
  id: string | undefined;
  epoch: number;
}

const ID_LENGTH = 13;
const TAG = /^g([\w-]*)\.(\d+)&/;

export const epochOf = (group: Group | undefined): number => group?.recovery?.epoch ?? 0;

export const tagOf = (group: Group | undefined): GroupTag | undefined =>
  group && { id: group.id, epoch: epochOf(group) };

/** Every first member has agreed to the same tokens, also in a group that an earlier release bootstrapped. */
export const bootstrappedGroup = (founders: Record<number, string>): Group => ({
  id: Object.values(founders)[0]!.replace(/\W/g, '').slice(0, ID_LENGTH),
});

/** False for groups that were bootstrapped separately. */
export const isRelated = (a: { id?: string | undefined } | undefined, b: typeof a): boolean =>
  a?.id === undefined || b?.id === undefined || a.id === b.id;

/** Whether two replicas are known to belong to different groups. */
export function isForeign(a: GroupTag | undefined, b: GroupTag | undefined): boolean {
  if (a === undefined || b === undefined) return false;
  return a.epoch !== b.epoch || !isRelated(a, b);
}

/** Whether a recovery has left a replica behind. Without a tag, only its id can tell. */
export function isFenced(recovery: Recovery | undefined, id: number, tag: GroupTag | undefined): boolean {
  if (recovery === undefined) return false;
  if (tag !== undefined) return tag.epoch < recovery.epoch;
  return id > 0 && id <= recovery.fencedThrough && id !== recovery.survivor;
}

/** Orders two views of a group's members: negative if `a` is the older one. */
export const compareViews = (
  a: { applied: number; group?: Group | undefined },
  b: { applied: number; group?: Group | undefined },
): number => epochOf(a.group) - epochOf(b.group) || a.applied - b.applied;

/** Adds the tag to `NAME` or `NAME?KEY=ID`. It has no `=`, because earlier releases read the id from after the first one. */
export function withTag(operation: string, tag: GroupTag | undefined): string {
  if (tag === undefined) return operation;
  const [name, query = 'from=0'] = operation.split('?');
  return `${name}?g${tag.id ?? ''}.${tag.epoch}&${query}`;
}

export function parseTag(query: string | undefined): GroupTag | undefined {
  const match = query === undefined ? null : TAG.exec(query);
  return match === null ? undefined : { id: match[1] || undefined, epoch: Number(match[2]) };
}
