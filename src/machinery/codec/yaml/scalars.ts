/** Plain scalars of YAML 1.1 as go-yaml version 2 reads them. */
import { replaceMany } from '../../../util/text-builder.ts';

export type Scalar = string | number | bigint | boolean | null;

const WORDS: ReadonlyMap<string, boolean | null | number> = new Map<string, boolean | null | number>([
  ...words(true, 'y', 'Y', 'yes', 'Yes', 'YES', 'true', 'True', 'TRUE', 'on', 'On', 'ON'),
  ...words(false, 'n', 'N', 'no', 'No', 'NO', 'false', 'False', 'FALSE', 'off', 'Off', 'OFF'),
  ...words(null, '', '~', 'null', 'Null', 'NULL'),
  ...words(Number.NaN, '.nan', '.NaN', '.NAN'),
  ...words(Number.POSITIVE_INFINITY, '.inf', '.Inf', '.INF', '+.inf', '+.Inf', '+.INF'),
  ...words(Number.NEGATIVE_INFINITY, '-.inf', '-.Inf', '-.INF'),
]);

function words<T>(value: T, ...names: string[]): [string, T][] {
  return names.map((name) => [name, value]);
}

const INTEGER = /^([-+]?)(?:(0[xX][0-9a-fA-F]+|0[bB][01]+)|0[oO]?([0-7]+)|(0|[1-9][0-9]*))$/;
const FLOAT = /^[-+]?(?:\.[0-9]+|[0-9]+(?:\.[0-9]*)?)(?:[eE][-+]?[0-9]+)?$/;
const POINT_FLOAT = /^\.[0-9][0-9_]*(?:[eE][-+]?[0-9]+)?$/;
const STRAY_UNDERSCORE = /_(?![0-9])/;
const BASE_60 = /^[-+]?[0-9][0-9_]*:[0-9:]*(?:\.[0-9_]*)?$/;
const NOT_BASE_60 = /:(?![0-5]?[0-9](?![0-9]))/;
const TIMESTAMP =
  /^[0-9]{4}-(?:0?[1-9]|1[0-2])-(?:0?[1-9]|[12][0-9]|3[01])(?:[Tt][0-9]{1,2}:[0-9]{1,2}:[0-9]{1,2}(?:\.[0-9]+)?(?:Z|[-+][0-9]{2}:[0-9]{2})| [0-9]{1,2}:[0-9]{1,2}:[0-9]{1,2}(?:\.[0-9]+)?)?$/;

/** What a plain scalar means: a boolean, null, number, or the text itself (timestamps stay text). */
export function resolvePlain(text: string): Scalar {
  const word = WORDS.get(text);
  if (word !== undefined) return word;
  const first = text[0] as string;
  if (first === '.') return POINT_FLOAT.test(text) && !STRAY_UNDERSCORE.test(text) ? floatOrText(text) : text;
  if (!/[-+0-9]/.test(first)) return text;
  const digits = replaceMany(text, '_', '');
  return parseInteger(digits) ?? (FLOAT.test(digits) ? floatOrText(text) : text);
}

/** What overflows, such as the commit hash `1234e567`, stays text. */
function floatOrText(text: string): Scalar {
  const value = Number(replaceMany(text, '_', ''));
  return Number.isFinite(value) ? value : text;
}

/** The tag that a plain scalar resolves to. */
export function tagOf(text: string): string {
  const value = resolvePlain(text);
  if (value === null) return 'null';
  if (typeof value === 'string') return 'str';
  if (typeof value === 'boolean') return 'bool';
  return parseInteger(replaceMany(text, '_', '')) === undefined ? 'float' : 'int';
}

/** Whether a string written plain reads back as that string, also by readers that know base 60 and timestamps. */
export function readsAsText(text: string): boolean {
  return (
    typeof resolvePlain(text) === 'string' && (!BASE_60.test(text) || NOT_BASE_60.test(text)) && !TIMESTAMP.test(text)
  );
}

function parseInteger(text: string): number | bigint | undefined {
  const found = INTEGER.exec(text);
  if (found === null) return undefined;
  const [, sign, prefixed, octal, decimal] = found;
  const digits = prefixed ?? (octal === undefined ? (decimal as string) : `0o${octal}`);
  const rough = Number(digits);
  if (Number.isSafeInteger(rough)) return sign === '-' ? 0 - rough : rough;
  // BigInt takes more than linear time.
  if (rough > 2 ** 64) return undefined;
  const magnitude = BigInt(digits);
  const value = sign === '-' ? -magnitude : magnitude;
  if (value < -(2n ** 63n) || value >= 2n ** 64n) return undefined;
  return value < 2n ** 63n ? value : Number(value);
}
