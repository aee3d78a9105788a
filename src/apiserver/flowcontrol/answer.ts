/**
 * Plain 429 for a request that found neither seats nor a place to wait for them: nothing of it was done. `retryAfter` in
 * seconds.
 */
export const tooManyFlows = (retryAfter: number): Response =>
  new Response('Too many requests, please try again later.\n', {
    status: 429,
    headers: {
      'Content-Type': 'text/plain; charset=utf-8',
      'Retry-After': String(retryAfter),
      'X-Content-Type-Options': 'nosniff',
    },
  });
