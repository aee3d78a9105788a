import { escapeControls } from '../local/terminal.ts';
import { UsageError } from '../local/usage.ts';

/** Runs the command line of this process, and reports its error. */
export async function runProgram(program: { parseAsync(): Promise<unknown> }): Promise<void> {
  for (const stream of [process.stdout, process.stderr]) escapeControls(stream);

  try {
    await program.parseAsync();
  } catch (error) {
    // A failed system call, such as a write to a read-only folder, already names its path and cause.
    const expected = error instanceof UsageError || (error instanceof Error && 'syscall' in error);
    process.stderr.write(expected ? `gunwale: ${error.message}\n` : `${(error as Error).stack}\n`);
    // At once: a start that failed half-way has servers open.
    process.exit(1);
  }
  if (process.connected) process.disconnect?.();
}
