export const STOP_SIGNALS: readonly NodeJS.Signals[] = ['SIGINT', 'SIGTERM', 'SIGHUP'];

/** The terminal, npm and the launcher each pass on the same Ctrl-C. */
export const SAME_SIGNAL_MS = 1_000;

/** Reports each request to stop once. The death of the launcher counts as SIGKILL. */
export function onStopSignal(listener: (signal: NodeJS.Signals) => void): void {
  for (const signal of STOP_SIGNALS) {
    let reportedAt = Number.NEGATIVE_INFINITY;
    process.on(signal, () => {
      if (performance.now() - reportedAt < SAME_SIGNAL_MS) return;
      reportedAt = performance.now();
      listener(signal);
    });
  }
  process.on('disconnect', () => listener('SIGKILL'));
}
