/** The commands of the standalone client. */

import type { Command } from 'commander';
import { UsageError } from '../local/usage.ts';
import { declareClientCommands, emptyProgram, finishProgram } from './commands.ts';
import { PACKAGE_COMMANDS } from './package-commands.ts';

export function standaloneProgram(): Command {
  const program = emptyProgram();
  declareClientCommands(program);
  for (const name of PACKAGE_COMMANDS)
    program
      .command(name, { hidden: true })
      .helpOption(false)
      .allowUnknownOption()
      .allowExcessArguments()
      .action(() => {
        throw new UsageError(`This is the standalone client. "${name}" needs the full package: see docs/install.md.`);
      });
  return finishProgram(program);
}
