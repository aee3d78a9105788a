const CONTEXT = 3;
/** From this many lines on, those that come again and again do not begin a match. */
const MANY_LINES = 200;
/** The search takes quadratic time or more. After this many steps, what is left counts as changed. */
const MAX_STEPS = 200_000;
/** More than an error message shows. */
const MAX_LINES = 5_000;

interface Match {
  a: number;
  b: number;
  size: number;
}

/** Where lines stand, without those that are too common to say anything. */
function positions(lines: readonly string[]): Map<string, number[]> {
  const out = Map.groupBy(lines.keys(), (i) => lines[i]!);
  if (lines.length < MANY_LINES) return out;
  const most = Math.floor(lines.length / 100) + 1;
  for (const [line, found] of out) if (found.length > most) out.delete(line);
  return out;
}

/**
 * The stretches that two lists of lines have in common, as Ratcliff and Obershelp find them (Python's difflib, and Go's
 * port of it): the longest first, then the longest on either side of it.
 */
function matches(a: readonly string[], b: readonly string[]): Match[] {
  const places = positions(b);
  let steps = 0;
  const longest = (fromA: number, toA: number, fromB: number, toB: number): Match => {
    let best: Match = { a: fromA, b: fromB, size: 0 };
    let lengths = new Map<number, number>();
    for (let i = fromA; i < toA && ++steps < MAX_STEPS; i++) {
      const next = new Map<number, number>();
      for (const j of places.get(a[i]!) ?? []) {
        steps++;
        if (j < fromB) continue;
        if (j >= toB) break;
        const size = (lengths.get(j - 1) ?? 0) + 1;
        next.set(j, size);
        if (size > best.size) best = { a: i - size + 1, b: j - size + 1, size };
      }
      lengths = next;
    }
    while (best.a > fromA && best.b > fromB && a[best.a - 1] === b[best.b - 1]) {
      best = { a: best.a - 1, b: best.b - 1, size: best.size + 1 };
    }
    while (best.a + best.size < toA && best.b + best.size < toB && a[best.a + best.size] === b[best.b + best.size]) {
      best.size++;
    }
    return best;
  };
  const within = (fromA: number, toA: number, fromB: number, toB: number): Match[] => {
    const found = longest(fromA, toA, fromB, toB);
    if (found.size === 0) return [];
    const [endA, endB] = [found.a + found.size, found.b + found.size];
    return [...within(fromA, found.a, fromB, found.b), found, ...within(endA, toA, endB, toB)];
  };
  return within(0, a.length, 0, b.length);
}

interface Change {
  fromA: number;
  toA: number;
  fromB: number;
  toB: number;
}

function changes(a: readonly string[], b: readonly string[]): Change[] {
  const out: Change[] = [];
  let [fromA, fromB] = [0, 0];
  for (const { a: toA, b: toB, size } of [...matches(a, b), { a: a.length, b: b.length, size: 0 }]) {
    if (toA > fromA || toB > fromB) out.push({ fromA, toA, fromB, toB });
    [fromA, fromB] = [toA + size, toB + size];
  }
  return out;
}

function range(from: number, to: number): string {
  const length = to - from;
  return length === 1 ? `${from + 1}` : `${length === 0 ? from : from + 1},${length}`;
}

function hunk(group: readonly Change[], a: readonly string[], b: readonly string[]): string {
  const [first, last] = [group[0]!, group.at(-1)!];
  const lead = Math.min(CONTEXT, first.fromA);
  const tail = Math.min(CONTEXT, a.length - last.toA);
  const lines: string[] = [];
  const add = (mark: string, from: readonly string[], start: number, end: number): void => {
    for (let i = start; i < end && lines.length < MAX_LINES; i++) lines.push(mark + from[i]);
  };
  let at = first.fromA - lead;
  for (const { fromA, toA, fromB, toB } of group) {
    add(' ', a, at, fromA);
    add('-', a, fromA, toA);
    add('+', b, fromB, toB);
    at = toA;
  }
  add(' ', a, at, at + tail);
  const [rangeA, rangeB] = [range(first.fromA - lead, last.toA + tail), range(first.fromB - lead, last.toB + tail)];
  return `@@ -${rangeA} +${rangeB} @@\n${lines.join('\n')}\n`;
}

/** What changed between two texts: hunks with three lines around them, without the names of files. */
export function unifiedDiff(before: string, after: string): string {
  const [a, b] = [before.split('\n'), after.split('\n')];
  const groups: Change[][] = [];
  for (const change of changes(a, b)) {
    const group = groups.at(-1);
    if (group !== undefined && change.fromA - group.at(-1)!.toA <= 2 * CONTEXT) group.push(change);
    else groups.push([change]);
  }
  return groups.map((group) => hunk(group, a, b)).join('');
}
