import { constants } from 'node:os';
import { STOP_SIGNALS } from '../../local/process/signals.ts';
import { say } from '../shared/output.ts';

/** For work that the server goes on with when the command is stopped. `note` says so. */
export async function interruptibly<T>(note: string, work: () => Promise<T>): Promise<T> {
  const stop = (signal: NodeJS.Signals): never => {
    say(`\nInterrupted. ${note}`);
    process.exit(128 + constants.signals[signal]);
  };
  for (const signal of STOP_SIGNALS) process.on(signal, stop);
  try {
    return await work();
  } finally {
    for (const signal of STOP_SIGNALS) process.off(signal, stop);
  }
}
