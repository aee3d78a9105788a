import * as fc from 'fast-check';
import { expect } from 'vitest';

const seed = Number(process.env.PROPERTY_SEED ?? 1);
const numRuns = Number(process.env.PROPERTY_RUNS ?? 1000);

/** Checks a property on inputs that depend only on the seed. */
export async function forAll<T>(inputs: fc.Arbitrary<T>, property: (input: T) => void): Promise<void> {
  await fc.assert(fc.property(inputs, property), { seed, numRuns });
}

/** Every input gives a value or a clean error. Both must occur, or the inputs do not exercise the parser. */
export async function valueOrCleanError<T>(
  inputs: fc.Arbitrary<T>,
  parse: (input: T) => unknown,
  isClean: (error: unknown) => boolean,
): Promise<void> {
  const seen = { value: false, error: false };
  await forAll(inputs, (input) => {
    try {
      parse(input);
      seen.value = true;
    } catch (error) {
      if (!isClean(error)) throw error;
      seen.error = true;
    }
  });
  expect(seen).toEqual({ value: true, error: true });
}

/** Valid inputs with up to three edits, which reach further into a parser than random ones. */
function edited<T>(valid: fc.Arbitrary<Iterable<T>>, insertion: fc.Arbitrary<readonly T[]>): fc.Arbitrary<T[]> {
  const edit = fc.tuple(
    fc.noBias(fc.nat()),
    insertion,
    fc.constantFrom(undefined, undefined, undefined, 0, 3, Infinity),
  );
  return fc.tuple(valid, fc.array(edit, { maxLength: 3 })).map(([input, edits]) => {
    const units = [...input];
    for (const [at, inserted, removed = inserted.length] of edits) {
      units.splice(at % (units.length + 1), removed, ...inserted);
    }
    return units;
  });
}

export function damagedBytes(valid: fc.Arbitrary<Uint8Array>): fc.Arbitrary<Uint8Array> {
  const largeVarints = fc.constantFrom([0xff, 0xff, 0xff, 0xff, 0x0f], [...Array<number>(9).fill(0xff), 1]);
  const insertion = fc.oneof({ arbitrary: fc.array(fc.nat(255), { maxLength: 2 }), weight: 5 }, largeVarints);
  return edited(valid, insertion).map((bytes) => Uint8Array.from(bytes));
}

export function damagedText(valid: fc.Arbitrary<string>, tokens: readonly string[]): fc.Arbitrary<string> {
  const token = fc.oneof(
    { arbitrary: fc.constantFrom(...tokens), weight: 5 },
    fc.string({ unit: 'binary', maxLength: 2 }),
  );
  return edited(valid, fc.array(token, { maxLength: 3 })).map((parts) => parts.join(''));
}

export function nested(open: string, inner: string, close: string, depth: number): string {
  return open.repeat(depth) + inner + close.repeat(depth);
}
