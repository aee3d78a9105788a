/** What clients have done to a cluster, and the contents that some serial order of it would leave. */

/** Values by `RESOURCE/NAME`. */
export type Objects = ReadonlyMap<string, string>;

interface Interval {
  start: number;
  end: number;
}

export interface Write extends Interval {
  key: string;
  /** Undefined for a deletion. */
  value: string | undefined;
  /** False after a 504. Writes with any other error are not listed, because they must have had no effect. */
  isAcknowledged: boolean;
}

/** From the last part of the upload until the client saw it done. Without an end, it may not have happened. */
export interface Restore extends Interval {
  objects: Objects;
}

interface Clone extends Interval {
  source: History;
}

export interface History {
  origin: Objects | Clone;
  /** One after the other. */
  writes: Write[];
  restores: Restore[];
  /** Whether it ever had shards, each of which a clone copies at a revision of its own. */
  hasShards: boolean;
}

/** The values that each key may have. */
type State = ReadonlyMap<string, readonly (string | undefined)[]>;
/** The states at successive moments of one serial order. */
type Timeline = State[];

const stateOf = (objects: Objects): State => new Map([...objects].map(([key, value]) => [key, [value]]));
const valuesOf = (state: State, key: string): readonly (string | undefined)[] => state.get(key) ?? [undefined];

function applied(before: State, writes: Write[]): State {
  const state = new Map(before);
  for (const { key, value, isAcknowledged } of writes)
    state.set(key, isAcknowledged ? [value] : [...valuesOf(state, key), value]);
  return state;
}

/** The numbers of writes that may precede a moment in the interval. */
function cuts(writes: Write[], { start, end }: Interval): number[] {
  const least = writes.filter((write) => write.end < start).length;
  const most = writes.filter((write) => write.start <= end).length;
  return Array.from({ length: most - least + 1 }, (_, index) => least + index);
}

function* timelines({ origin, writes, restores }: History, when: Interval): Generator<Timeline> {
  const continued = (bases: Timeline, from: number): Timeline =>
    cuts(writes, when).flatMap((to) => (to < from ? [] : bases.map((base) => applied(base, writes.slice(from, to)))));
  const isReplacedAfter = (time: number): boolean =>
    restores.some(({ start, end }) => start > time && end < when.start);
  if (!isReplacedAfter(-Infinity))
    for (const bases of 'source' in origin ? timelines(origin.source, origin) : [[stateOf(origin)]])
      yield continued(bases, 0);
  for (const restore of restores.filter(({ start, end }) => start <= when.end && !isReplacedAfter(end)))
    for (const from of cuts(writes, restore)) yield continued([stateOf(restore.objects)], from);
}

function differences(state: State, actual: Objects, resources: string[]): string[] {
  return [...new Set([...state.keys(), ...actual.keys()])].flatMap((key) => {
    const [expected, value] = [valuesOf(state, key), actual.get(key)];
    if (!resources.includes(key.split('/')[0]!) || expected.includes(value)) return [];
    if (value === undefined) return `${key} is lost (${expected.join(' or ')})`;
    if (expected.every((each) => each === undefined)) return `${key} is revived (${value})`;
    return `${key} is ${value}, not ${expected.join(' or ')}`;
  });
}

const shortest = (lists: string[][]): string[] => lists.reduce((a, b) => (b.length < a.length ? b : a));

/** How the objects at `time` differ from the closest serial order. Empty if one explains them. */
export function unexplained(history: History, actual: Objects, time: number): string[] {
  const groups = [['configmaps', 'secrets'], ['leases'], ['events']];
  const isSkewed = 'source' in history.origin && history.origin.source.hasShards;
  const compare = (timeline: Timeline): string[] =>
    (isSkewed ? groups : [groups.flat()]).flatMap((resources) =>
      shortest(timeline.map((state) => differences(state, actual, resources))),
    );
  const possible = [...timelines(history, { start: time, end: time })].filter((timeline) => timeline.length > 0);
  return shortest(possible.map(compare));
}
