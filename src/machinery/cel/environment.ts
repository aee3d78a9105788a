import type { Expr } from './ast.ts';
import type { Functions, Overload } from './functions.ts';
import type { Syntax } from './parser.ts';
import type { CelType } from './types.ts';

/** What an expression may use. */
export interface Environment extends Syntax {
  functions: Functions;
  /** Whether the expressions were accepted before. New ones may use only what the previous release has too. */
  stored?: boolean;
  /** Types that may be constructed, `Object.spec{…}`. */
  structType: (name: string) => CelType | undefined;
  /** Whether members of list and map literals may differ in type. */
  mixedLiterals: boolean;
  /** Names of types, which are values too. */
  typeNames: ReadonlyMap<string, CelType>;
  variables: ReadonlyMap<string, CelType>;
  variableType: (name: string) => CelType | undefined;
}

/** The overloads that an expression may call by a name; undefined if there is none. */
export function overloadsOf({ functions, stored = false }: Environment, name: string): readonly Overload[] | undefined {
  const overloads = functions.get(name)?.filter(({ available }) => available?.(stored) ?? true);
  return overloads?.length ? overloads : undefined;
}

/** A checked expression. */
export interface Checked {
  expr: Expr;
  type: CelType;
}

/** What the compiler says of an expression that it refuses: `ERROR: <input>:1:5: undefined field 'b'`, with the place. */
export class CompileError extends Error {}

/** The environment with more variables. */
export function withVariables(base: Environment, more: Readonly<Record<string, CelType>>): Environment {
  const variables = new Map([...base.variables, ...Object.entries(more)]);
  return { ...base, variables, variableType: (name) => variables.get(name) ?? base.typeNames.get(name) };
}
