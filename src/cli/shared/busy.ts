/** A cluster runs one operation at a time, and rejects a request that would start another. */
import { type Command, Option } from 'commander';
import { duration } from '../../local/options.ts';
import { type ApiError, hasCause } from './client.ts';
import { say } from './output.ts';
import { retry } from './retry.ts';

export const DEFAULT_TIMEOUT_SECONDS = 600;

/** Its value is in seconds. */
export const withTimeoutFlag = (command: Command, help: string): Command =>
  command.addOption(
    new Option('--timeout <duration>', help)
      .argParser((text) => Math.min(duration('timeout', text), 86_400))
      .default(DEFAULT_TIMEOUT_SECONDS, '10m'),
  );

/** Repeats `start` while it meets another operation, and names each one once. Throws the last rejection at the timeout. */
export function whenIdle<T>(timeoutMs: number, start: () => Promise<T>): Promise<T> {
  let shown = '';
  return retry(timeoutMs, start, (error) => {
    if (!hasCause(error, 'OperationInProgress')) return false;
    const { message } = (error as ApiError).body;
    if (message !== shown) say(`Waiting: ${message}`);
    shown = message;
    return true;
  });
}
