/**
 * What a library call really takes, for the work meter. Upstream's cost does not bound that: many functions cost 1 whatever
 * their arguments. Functions whose work or result can outgrow their arguments count the rest themselves.
 */
import { allocate, requireRoom, spend } from '../../util/work-meter.ts';
import { each } from './cost-numbers.ts';
import { Opaque, type Value } from './values.ts';

interface Rate {
  steps: number;
  /** For each character of the arguments. */
  stepsPerChar: number;
  scratchPerChar: number;
  /** Whether the result is, or holds, a new string of about the arguments' length. */
  copies: boolean;
}

const CONSTANT: Rate = { steps: 5, stepsPerChar: 0, scratchPerChar: 0, copies: false };
const SCANNING: Rate = { steps: 20, stepsPerChar: 0.25, scratchPerChar: 0, copies: false };
const COPYING: Rate = { steps: 50, stepsPerChar: 1, scratchPerChar: 2, copies: true };
const REWRITING: Rate = { steps: 50, stepsPerChar: 6, scratchPerChar: 16, copies: true };
/** Also the default, so that a new function is bounded without an entry here. */
const PARSING: Rate = { steps: 500, stepsPerChar: 20, scratchPerChar: 24, copies: true };

const RATES: ReadonlyMap<string, Rate> = new Map([
  ...each('type dyn bool first last value hasValue optional.of optional.ofNonZeroValue optional.none', CONSTANT),
  ...each('matches find findAll lists.range', CONSTANT),
  ...each('startsWith endsWith contains indexOf lastIndexOf charAt substring trim split replace join', SCANNING),
  ...each(
    'sets.contains sets.intersects sets.equivalent includes isSorted sum min max slice reverse flatten',
    SCANNING,
  ),
  ...each('string bytes int uint double lowerAscii upperAscii format', COPYING),
  ...each('strings.quote jsonpatch.escapeKey', REWRITING),
]);

const RESULT_BYTES = 64;

function lengthOf(value: Value): number {
  if (typeof value === 'string' || value instanceof Uint8Array) return value.length;
  return value instanceof Opaque ? value.textLength : 0;
}

/** Returns the function that counts a call of `name` before it is made. */
export function callWorkOf(name: string): (args: readonly Value[]) => void {
  const { steps, stepsPerChar, scratchPerChar, copies } = RATES.get(name) ?? PARSING;
  return (args) => {
    let length = 0;
    for (const arg of args) length += lengthOf(arg);
    spend(steps + Math.floor(length * stepsPerChar));
    requireRoom(length * scratchPerChar);
    if (copies) allocate(RESULT_BYTES + 2 * length);
  };
}
