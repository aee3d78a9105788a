/** The entry point of the standalone client. */

import '../local/polyfills.ts';
import { UsageError } from '../local/usage.ts';
import { declareClientCommands, emptyProgram } from './commands.ts';
import { PACKAGE_COMMANDS } from './package-commands.ts';
import { runProgram } from './run-program.ts';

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
void runProgram(program);
