import type { JsonValue } from '../../api/object.ts';
import type { StatusCause } from '../../status/status.ts';

/** A declarative validation rule, as the generated table has it. */
export interface Rule {
  /** A check (checks.ts), or a selector of the values that `rules` apply to (selectors.ts). */
  is: string;
  args?: readonly (string | number)[];
  rules?: readonly Rule[];
  /** A failure of an alpha rule is not reported. A rule without a stage is stable. */
  stage?: 'alpha' | 'beta';
  /** If it fails, the rules after it that lack this flag do not run. */
  stops?: true;
  /** A feature gate, and the value that it must have for the rule to apply. */
  when?: readonly [gate: string, isOn: boolean];
}

/** A value under validation. */
export interface Subject {
  path: string;
  value: JsonValue | undefined;
  old?: JsonValue | undefined;
  isUpdate: boolean;
}

export type Check = (subject: Subject, args: NonNullable<Rule['args']>) => StatusCause[];
