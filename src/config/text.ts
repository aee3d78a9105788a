import * as v from 'valibot';
import { parseYaml } from '../codec/yaml.ts';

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
  const { value, strict } = parseYaml(text);
  return { value: withoutNulls(value), repeated: strict };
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
