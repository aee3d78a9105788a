/** For intervals and expiry. A step back of the clock counts as time that has passed, so nothing waits for it to catch up. */
export const elapsedSince = (time: number, now: number = Date.now()): number => Math.abs(now - time);

/** More than the clocks of two healthy machines differ. */
const SKEW_MS = 60_000;

/** Whether something that has already happened was timed by a clock that was ahead. */
export const isFromFuture = (time: number, now: number): boolean => time - now > SKEW_MS;
