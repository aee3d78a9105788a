/** The timeouts of an HTTPRoute's rule. */
import { Page } from './page.ts';

/**
 * Throws 504 unless `work` ends within `ms`, which is zero for no limit. The signal also aborts a response that is still
 * arriving by then, unless `isWebSocket`.
 */
export async function withTimeout<T>(
  ms: number | undefined,
  outer: AbortSignal,
  isWebSocket: boolean,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  if (!ms) return work(outer);
  const [end, late] = [new AbortController(), Promise.withResolvers<never>()];
  const timer = setTimeout(() => {
    late.reject(new Page(504, `The application did not respond within the rule's timeout of ${ms} ms.`));
    end.abort();
  }, ms);
  let isStreaming = false;
  try {
    const result = await Promise.race([work(AbortSignal.any([outer, end.signal])), late.promise]);
    isStreaming = !isWebSocket;
    return result;
  } finally {
    if (!isStreaming) clearTimeout(timer);
  }
}
