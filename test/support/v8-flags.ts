/**
 * For Node.js processes that run the server's modules for long. Node.js 26.15 aborts with "Lazy deopt after a fast API call"
 * when a garbage collection inside `zlib.crc32` discards the optimized code of its caller. workerd does not.
 */
export const NO_FAST_API_CALLS = '--no-turbo-fast-api-calls';
