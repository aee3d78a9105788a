/** How flags are declared. */
import type { Release } from '../../machinery/api/releases.ts';
import { bool, type ValueType } from './values.ts';

/** Top-level fields of the Worker's configuration (src/apiserver/config/index.ts). */
export type Settings = Record<string, unknown>;

export interface ParsedFlags {
  /** The text of the flags that were given, by name. */
  given: Record<string, string>;
  /** Their parsed values. */
  values: Record<string, unknown>;
  /** Notices about values that used to mean something else. */
  corrections?: string[];
  /** The release of the cluster that the flags apply to. Absent for a new one; `unknown` if only the server knows. */
  existing?: Release | 'unknown' | undefined;
}

export interface Flag<T = unknown> {
  type: ValueType<T>;
  /** What it does; with `status`, the reason for that. */
  help: string;
  /** As it would be typed. */
  default?: string;
  /** Absent: implemented. `ignored` prints a notice. `refused` fails unless the value is empty or the default. */
  status?: 'ignored' | 'refused';
  /** The flag that this one sets. */
  aliasOf?: string;
  /** Why this release refuses the value. */
  releaseError?(value: T, release: Release): string | false | undefined;
  /** A line to print about a valid value. */
  notice?(value: T, parsed: ParsedFlags): string | false | undefined;
}

type Flags = Record<string, Flag>;

type ValueOf<F extends Flag> = ReturnType<F['type']['read']>;

export type Values<F extends Flags> = {
  [Name in keyof F]: F[Name] extends { default: string } ? NonNullable<ValueOf<F[Name]>> : ValueOf<F[Name]> | undefined;
};

export const withDefaults = <F extends Flags>(flags: F, values: ParsedFlags['values']): Values<F> =>
  Object.fromEntries(Object.entries(flags).map(([name, flag]) => [name, values[name] ?? defaultOf(flag)])) as Values<F>;

/** Only the flags that were given a value. */
export const givenValues = <F extends Flags>(flags: F, { values }: ParsedFlags): Partial<Values<F>> =>
  Object.fromEntries(Object.entries(values).filter(([name, value]) => name in flags && value !== undefined)) as Partial<
    Values<F>
  >;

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
  const values = (parsed: ParsedFlags): Values<F> => withDefaults(flags, parsed.values);
  return { flags, values, ...(settings && { settings: (parsed) => settings(values(parsed), parsed) }) };
}

/** A flag whose value is one field of the configuration. */
export const setting = (name: string, field: string, flag: Flag): FlagGroup =>
  flagGroup({ [name]: flag }, (values) => ({ [field]: values[name] }));

/** A setting that is on by default. */
export const toggle = (name: string, field: string, help: string): FlagGroup =>
  setting(name, field, { type: bool, default: 'true', help });

export const alias = <T>(type: ValueType<T>, aliasOf: string): Flag<T> => ({
  type,
  aliasOf,
  help: `same as --${aliasOf}`,
});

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
