/**
 * Bounds the CPU and memory of synchronous work that users program: CEL, schemas and patterns. It counts instead of timing,
 * because on Cloudflare the clock stands still during computation. Outside of {@link metered} nothing is counted.
 */

/** A step is about 10 ns. */
export const MAX_STEPS = 60_000_000;
export const MAX_BYTES = 24 << 20;

/** Work was stopped at a limit, which the message names. */
export class WorkExceeded extends Error {}

/** The steps that are left, which several calls of {@link metered} may share. */
export interface WorkMeter {
  steps: number;
}

export const newMeter = (): WorkMeter => ({ steps: MAX_STEPS });

interface Scope {
  meter: WorkMeter;
  bytes: number;
  /** Bytes that outlive {@link temporary}. */
  retained: number;
}

/** Set only during the synchronous call in {@link metered}. */
let scope: Scope | undefined;

/** Runs `work` against a meter. Throws {@link WorkExceeded}. */
export function metered<T>(meter: WorkMeter, work: () => T): T {
  const outer = scope;
  scope = { meter, bytes: 0, retained: 0 };
  try {
    return work();
  } catch (error) {
    if (!(error instanceof RangeError && error.message.includes('call stack'))) throw error;
    throw new WorkExceeded('work limit exceeded: values or expressions are too large or nested too deeply');
  } finally {
    scope = outer;
  }
}

/** Runs `work` against the caller's meter, whose owner handles an excess. If there is none, against its own. */
export function bounded<T>(work: () => T, exceeded: (error: WorkExceeded) => T): T {
  return scope === undefined ? contained(work, exceeded) : work();
}

/** As {@link bounded}, but it handles an excess itself, and shares only the steps with the caller. */
export function contained<T>(work: () => T, exceeded: (error: WorkExceeded) => T): T {
  try {
    return metered(scope?.meter ?? newMeter(), work);
  } catch (error) {
    if (!(error instanceof WorkExceeded)) throw error;
    return exceeded(error);
  }
}

export function spend(steps: number): void {
  if (scope === undefined) return;
  scope.meter.steps -= steps;
  if (scope.meter.steps < 0) throw new WorkExceeded(`work limit exceeded: more than ${MAX_STEPS} steps of computation`);
}

/** Checks that there is room for memory that is garbage at once. */
export function requireRoom(bytes: number): void {
  if (scope !== undefined && scope.bytes + scope.retained + bytes > MAX_BYTES)
    throw new WorkExceeded(`work limit exceeded: more than ${MAX_BYTES >> 20} MiB of memory`);
}

/** Counts memory, and the steps to fill it. */
export function allocate(bytes: number): void {
  if (scope === undefined) return;
  requireRoom(bytes);
  scope.bytes += bytes;
  spend(bytes >> 3);
}

/** Runs `work`, whose allocations are garbage afterwards. */
export function temporary<T>(work: () => T): T {
  const own = scope;
  if (own === undefined) return work();
  const { bytes } = own;
  try {
    return work();
  } finally {
    own.bytes = bytes;
  }
}

/** Runs `work`, whose allocations count until the end of {@link metered}, even inside of {@link temporary}. */
export function retained<T>(work: () => T): T {
  const own = scope;
  if (own === undefined) return work();
  const { bytes } = own;
  try {
    return work();
  } finally {
    own.retained += own.bytes - bytes;
    own.bytes = bytes;
  }
}

/** Runs `work`, and returns what it allocated along with its result. The caller accounts for that memory from then on. */
export function measured<T>(work: () => T): { value: T; bytes: number } {
  const measure = (): { value: T; bytes: number } => {
    const before = scope!.bytes;
    return temporary(() => ({ value: work(), bytes: scope!.bytes - before }));
  };
  return scope === undefined ? metered(newMeter(), measure) : measure();
}
