import { createInterface } from 'node:readline/promises';
import { UsageError } from '../local/usage.ts';

/** Asks the user to type `name` before a step that cannot be undone. Throws UsageError if they do not. */
export async function confirmByName(name: string): Promise<void> {
  if (!process.stdin.isTTY)
    throw new UsageError('Nothing was changed. To confirm, run this in a terminal or pass --yes.');
  const terminal = createInterface({ input: process.stdin });
  process.stderr.write(`Type ${JSON.stringify(name)} to continue: `);
  const { value } = await terminal[Symbol.asyncIterator]().next();
  terminal.close();
  if (value?.trim() !== name) throw new UsageError('Nothing was changed.');
}
