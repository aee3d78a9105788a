/** Go's int64 and float64 in JSON trees, where an int64 is a safe integer or a bigint. */

export type Numeric = number | bigint;

export const isNumeric = (value: unknown): value is Numeric => typeof value === 'number' || typeof value === 'bigint';

export const isInt64 = (value: unknown): boolean => typeof value === 'bigint' || Number.isSafeInteger(value);

/** Go's `int64(value)` on amd64, which gives the lowest int64 for whatever does not fit. */
export function toInt64(value: Numeric): Numeric {
  if (typeof value === 'bigint') return value;
  const whole = Math.trunc(value) + 0;
  if (Number.isSafeInteger(whole)) return whole;
  return Math.abs(whole) < 2 ** 63 ? BigInt(whole) : -(2n ** 63n);
}

/** What a float is once written as JSON and parsed again: an int64 if its digits are one. */
export function throughJson(value: number): Numeric {
  const size = Math.abs(value);
  return size > Number.MAX_SAFE_INTEGER && size < 2 ** 63 ? BigInt(String(value)) : value + 0;
}

/** Go's `%v` of a float64. */
export function floatText(value: number): string {
  const [mantissa = '', exponent = '0'] = value.toExponential().split('e');
  const power = Number(exponent);
  if (power >= -4 && power < 6) return Object.is(value, -0) ? '-0' : String(value);
  return `${mantissa}e${power < 0 ? '-' : '+'}${String(Math.abs(power)).padStart(2, '0')}`;
}

/** Go's `%v` of a number. */
export const numberText = (value: Numeric, isFloat = !isInt64(value)): string =>
  isFloat ? floatText(Number(value)) : String(value);

/** Decimal digits with an optional sign. Beyond ±2^65 the result is that bound, since BigInt takes more than linear time. */
export function clampedBigInt(digits: string): bigint {
  const rough = Number(digits);
  return Math.abs(rough) > 2 ** 65 ? BigInt(Math.sign(rough) * 2 ** 65) : BigInt(digits);
}

/** What is wrong with a text that should be an integer of so many bits, in the words of Go's strconv; undefined: nothing. */
export function integerFault(text: string, bits: 16 | 32 | 64, unsigned = false): string | undefined {
  const name = unsigned ? 'ParseUint' : 'ParseInt';
  const fault = (why: string) => `strconv.${name}: parsing ${JSON.stringify(text)}: ${why}`;
  if (!(unsigned ? /^\d+$/ : /^[+-]?\d+$/).test(text)) return fault('invalid syntax');
  const limit = 2n ** BigInt(unsigned ? bits : bits - 1);
  const number = clampedBigInt(text);
  return number >= limit || (!unsigned && number < -limit) ? fault('value out of range') : undefined;
}
