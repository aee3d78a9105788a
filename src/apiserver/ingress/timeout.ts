/** The timeouts of an HTTPRoute's rule. */
import { COMPRESSED } from '../proxy/headers.ts';
import { pipeFor } from '../proxy/revocable.ts';
import { endsOnce } from '../request/ends-once.ts';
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
  // A probe can run in an object, which the timer would keep awake.
  endsOnce(outer, () => {
    clearTimeout(timer);
    end.abort();
  });
  let isStreaming = false;
  try {
    const result = await Promise.race([work(end.signal), late.promise]);
    isStreaming = !isWebSocket;
    return result;
  } finally {
    if (!isStreaming) clearTimeout(timer);
  }
}

/**
 * The runtime drops the timers of a request once it only passes a body on, and a pipe prevents that. It would also decode
 * a compressed body, which is therefore left alone.
 */
export function timedBody({ body, headers }: Response): ReadableStream | null {
  if (body === null || COMPRESSED.test(headers.get('content-encoding') ?? '')) return body;
  const { readable, writable } = pipeFor(headers);
  body.pipeTo(writable).catch(() => undefined);
  return readable;
}
