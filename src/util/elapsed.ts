/** For intervals and expiry. A step back of the clock counts as time that has passed, so nothing waits for it to catch up. */
export const elapsedSince = (time: number, now: number = Date.now()): number => Math.abs(now - time);
