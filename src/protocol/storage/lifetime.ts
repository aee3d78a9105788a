/** The defaults of kube-apiserver's lease reuse. */
const REUSE = { seconds: 60, share: 0.05 };

/** Extends a lifetime to the end of a short period, so that the records of that period expire in one log entry. */
export function alignedLifetime(seconds: number, now: number): number {
  const period = Math.floor(Math.min(REUSE.seconds, seconds * REUSE.share));
  return period === 0 ? seconds : seconds + ((period - (Math.floor(now / 1000) % period)) % period);
}
