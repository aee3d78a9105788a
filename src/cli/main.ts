import { escapeControls } from '../local/terminal.ts';
import { UsageError } from '../local/usage.ts';
import { createProgram } from './program.ts';

for (const stream of [process.stdout, process.stderr]) escapeControls(stream);

try {
  await createProgram().parseAsync();
} catch (error) {
  // A failed system call, such as a write to a read-only folder, already names its path and cause.
  const expected = error instanceof UsageError || (error instanceof Error && 'syscall' in error);
  process.stderr.write(expected ? `gunwale: ${error.message}\n` : `${(error as Error).stack}\n`);
  // At once: a start that failed half-way has servers open.
  process.exit(1);
}
if (process.connected) process.disconnect?.();
