/** Long work that yields wherever it may be paused. */
export type Steps<T> = AsyncGenerator<void, T>;

/** Runs it to its end. */
export async function allSteps<T>(steps: Steps<T>, pause?: () => Promise<void>): Promise<T> {
  for (;;) {
    const { done, value } = await steps.next();
    if (done) return value;
    await pause?.();
  }
}
