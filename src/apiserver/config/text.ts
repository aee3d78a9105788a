import * as v from 'valibot';
import { type ParsedValue, parseJson, parsePlainJson, plainValue } from '../../machinery/codec/json/json.ts';
import { parseSettingsYaml } from './settings-yaml.ts';

/** What is null in a configuration file counts as left out, as for kube-apiserver. */
function withoutNulls(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(withoutNulls);
  if (typeof value !== 'object' || value === null) return value ?? undefined;
  return Object.fromEntries(Object.entries(value).map(([key, member]) => [key, withoutNulls(member)]));
}

/** What a configuration file in YAML or JSON says. Throws Error where it cannot be read or repeats a key. */
export function parseConfigFile(text: string): unknown {
  const { value, repeated } = parseLenientFile(text);
  if (repeated.length > 0) throw new Error(repeated[0]);
  return value;
}

/** As {@link parseConfigFile}, but the last of `repeated` keys counts. */
export function parseLenientFile(text: string): { value: unknown; repeated: readonly string[] } {
  const { value, strict } = parseDocument(text.replace(BYTE_ORDER_MARK, ''));
  // Most other files are one long scalar to YAML, which a schema error would quote.
  if (typeof value !== 'object') throw new Error('(root): must be a YAML or JSON object');
  return { value: withoutNulls(value), repeated: strict };
}

const BYTE_ORDER_MARK = /^\ufeff/;
/** The parts of YAML errors that quote the text, which may hold credentials. */
const QUOTED_TEXT = /(map key)(?::| of type).*|(anchor) '[^ ]*| `.*/s;

function parseDocument(text: string): ParsedValue {
  if (text.trim() === '') throw new Error('it is empty');
  const json = parsePlainJson(text);
  if (json !== undefined) return plainValue(json);
  try {
    return parseSettingsYaml(text);
  } catch (error) {
    throw new Error((error as Error).message.replace(QUOTED_TEXT, '$1$2') + spacingHint(text));
  }
}

/** Points to a character that looks like a space and that YAML does not take for one. */
function spacingHint(text: string): string {
  const found = /^ *[\t\xa0]|[:-]\xa0/m.exec(text);
  if (found === null) return '';
  const line = text.slice(0, found.index).split('\n').length;
  return ` (line ${line} has a ${found[0].endsWith('\t') ? 'tab' : 'no-break space'})`;
}

/** `JSON.parse` that skips a byte order mark and does not quote the text in errors. */
export function parseJsonText(source: string): unknown {
  const text = source.replace(BYTE_ORDER_MARK, '');
  try {
    return JSON.parse(text);
  } catch {
    try {
      return parseJson(text).value;
    } catch (error) {
      throw new SyntaxError(`not valid JSON: ${(error as Error).message}`);
    }
  }
}

/** A line-based file with LF line ends and no byte order marks, which concatenation leaves at the start of any line. */
export function normalizeLines(text: string): string {
  return text.replace(text.includes('\n') ? /\r(?:\n|$)/g : /\r/g, '\n').replace(/^\ufeff/gm, '');
}

/** An object of these members; others are passed over, as a lenient decoder does. */
export const lenientObject = <T extends v.ObjectEntries>(entries: T) =>
  v.pipe(
    v.unknown(),
    v.check((value) => !Array.isArray(value), 'must be an object'),
    v.object(entries),
  );

/** The text of a file within a configuration, empty when left out; `parse` throws an Error with the reason for a bad one. */
export const textReadBy = (parse: (text: string) => unknown) =>
  v.optional(
    v.pipe(
      v.string(),
      v.rawCheck(({ dataset, addIssue }) => {
        try {
          if (dataset.typed && dataset.value !== '') parse(dataset.value);
        } catch (error) {
          addIssue({ message: (error as Error).message });
        }
      }),
    ),
    '',
  );
