import { constants } from 'node:os';
import { say } from '../output.ts';

const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/** For work that the server goes on with when the command is stopped. `note` says so. */
export async function interruptibly<T>(note: string, work: () => Promise<T>): Promise<T> {
  const stop = (signal: (typeof SIGNALS)[number]): never => {
    say(`\nInterrupted. ${note}`);
    process.exit(128 + constants.signals[signal]);
  };
  for (const signal of SIGNALS) process.on(signal, stop);
  try {
    return await work();
  } finally {
    for (const signal of SIGNALS) process.off(signal, stop);
  }
}
