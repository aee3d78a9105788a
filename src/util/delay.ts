/** Even 0 ms lets the runtime poll its sockets, which a resolved promise does not. */
export const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/** A delay that starts at `firstMs`, and doubles with each earlier failure. */
export const backoff = (firstMs: number, earlierFailures: number, maxMs: number = Infinity): number =>
  Math.min(firstMs * 2 ** earlierFailures, maxMs);
