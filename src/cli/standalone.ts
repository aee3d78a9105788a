/** The entry point of the standalone client, which is also the program in a node's container. */

import '../local/polyfills.ts';
import { runProgram } from './run-program.ts';

const [command, file] = process.argv.slice(2);

// A node loads none of the commands, which would take memory for as long as it runs.
void runProgram({
  parseAsync: async () =>
    command === 'container-node'
      ? (await import('./container-node/boot.ts')).boot(file!)
      : (await import('./standalone-program.ts')).standaloneProgram().parseAsync(),
});
