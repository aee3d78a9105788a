/** How flags are declared. */
import type { ValueType } from './values.ts';

/** Top-level fields of the Worker's configuration (src/config/index.ts). */
export type Settings = Record<string, unknown>;

export interface ParsedFlags {
  /** The text of the flags that were given, by name. */
  given: Record<string, string>;
  /** Their parsed values. */
  values: Record<string, unknown>;
}

export interface Flag<T = unknown> {
  type: ValueType<T>;
  /** What it does; with `status`, the reason for that. */
  help: string;
  /** As it would be typed. */
  default?: string;
  /** Absent: implemented. `ignored` prints a notice. `refused` fails unless the value is empty or the default. */
  status?: 'ignored' | 'refused';
}

type Flags = Record<string, Flag>;

export type Values<F extends Flags> = {
  [Name in keyof F]: ReturnType<F[Name]['type']['read']> | (F[Name] extends { default: string } ? never : undefined);
};

/** Flags that are stored together, so that giving one replaces them all. */
export interface FlagGroup<F extends Flags = Flags> {
  flags: F;
  /** With defaults. */
  values(parsed: ParsedFlags): Values<F>;
  /** Reads the files that the flags name; throws UsageError. Absent: the flags configure local processes only. */
  settings?(parsed: ParsedFlags): Settings;
}

export function flagGroup<F extends Flags>(
  flags: F,
  settings?: (values: Values<F>, parsed: ParsedFlags) => Settings,
): FlagGroup<F> {
  const values = (parsed: ParsedFlags): Values<F> =>
    Object.fromEntries(
      Object.entries(flags).map(([name, flag]) => [name, parsed.values[name] ?? defaultOf(flag)]),
    ) as Values<F>;
  return { flags, values, ...(settings && { settings: (parsed) => settings(values(parsed), parsed) }) };
}

/** A flag whose value is one field of the configuration. */
export const setting = (name: string, field: string, flag: Flag): FlagGroup =>
  flagGroup({ [name]: flag }, (values) => ({ [field]: values[name] }));

export const defaultOf = (flag: Flag): unknown =>
  flag.default === undefined ? undefined : flag.type.read(flag.default);

export const ignored = <T>(type: ValueType<T>, reason: string): Flag<T> => ({ type, help: reason, status: 'ignored' });

/** `accepted`: the one value that describes what Gunwale does anyway. */
export const refused = <T>(type: ValueType<T>, reason: string, accepted?: string): Flag<T> => ({
  type,
  help: reason,
  status: 'refused',
  ...(accepted !== undefined && { default: accepted }),
});
