import type { Sliced } from '../../src/controllers/runtime/step-meter.ts';

/** Runs a computation to its end without a meter. */
export function finished<T>(computation: Sliced<T>): T {
  for (;;) {
    const next = computation.next();
    if (next.done) return next.value;
  }
}
