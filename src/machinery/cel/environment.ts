import type { Expr } from './ast.ts';
import type { Functions } from './functions.ts';
import type { Syntax } from './parser.ts';
import type { CelType } from './types.ts';

/** What an expression may use. */
export interface Environment extends Syntax {
  functions: Functions;
  /** Types that may be constructed, `Object.spec{…}`. */
  structType: (name: string) => CelType | undefined;
  /** Whether members of list and map literals may differ in type. */
  mixedLiterals: boolean;
  /** Names of types, which are values too. */
  typeNames: ReadonlyMap<string, CelType>;
  variables: ReadonlyMap<string, CelType>;
  variableType: (name: string) => CelType | undefined;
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
