import { check } from '../../machinery/cel/check.ts';
import { CompileError, type Environment } from '../../machinery/cel/environment.ts';
import { type Program, ProgramError, planProgram } from '../../machinery/cel/interpreter.ts';
import type { CelType } from '../../machinery/cel/types.ts';
import { Fault } from '../../machinery/cel/values.ts';
import { contained, measured } from '../../util/work-meter.ts';

/** An expression of the authentication or authorization settings. */
export interface SettingExpression {
  source: string;
  program: Program;
  /** The memory of the program. */
  bytes: number;
  /** The limit that compiling it exceeded. */
  exceeded?: string;
}

/**
 * Throws TypeError if the expression is invalid. One that exceeds a limit fails when it is evaluated instead, because
 * settings that were stored before that limit must load.
 */
export function compileSetting(
  environment: Environment,
  source: string,
  typeError: (type: CelType) => string | undefined,
): SettingExpression {
  const compile = (): Program => {
    const { expr, type } = check(environment, source);
    const wrongType = typeError(type);
    if (wrongType !== undefined) throw new TypeError(wrongType);
    return planProgram(environment, expr);
  };
  try {
    return contained<SettingExpression>(
      () => {
        const { value, bytes } = measured(compile);
        return { source, program: value, bytes };
      },
      ({ message }) => {
        const program: Program = { evaluate: () => ({ ok: false, fault: new Fault(message), cost: 0 }) };
        return { source, program, bytes: 0, exceeded: message };
      },
    );
  } catch (error) {
    if (error instanceof ProgramError) throw new TypeError(`program instantiation failed: ${error.message}`);
    throw error instanceof CompileError ? new TypeError(`compilation failed: ${error.message}`) : error;
  }
}
