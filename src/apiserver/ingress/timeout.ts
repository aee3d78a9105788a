/** The timeouts of an HTTPRoute's rule. */
import { endsOnce } from '../request/ends-once.ts';
import { Page } from './page.ts';

/**
 * Throws 504 unless `work` ends within `ms`, which is zero for no limit. A response that has begun is ended by its `Tunnel`
 * object, because the runtime drops the timers of a request once it only passes a body on.
 */
export async function withTimeout<T>(
  ms: number | undefined,
  outer: AbortSignal,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  if (!ms) return work(outer);
  const [end, late] = [new AbortController(), Promise.withResolvers<never>()];
  const timer = setTimeout(() => {
    late.reject(new Page(504, `The application did not respond within the rule's timeout of ${ms} ms.`));
    end.abort();
  }, ms);
  // A probe can run in an object, which the timer would keep awake.
  endsOnce(outer, () => {
    clearTimeout(timer);
    end.abort();
  });
  return Promise.race([work(end.signal), late.promise]).finally(() => clearTimeout(timer));
}
