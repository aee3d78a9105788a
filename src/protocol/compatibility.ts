/** As in wrangler.toml: `request.signal` exists from this date on. */
export const COMPATIBILITY_DATE = '2026-11-17';
/** The runtime's own timers: Node's are objects around them, and every request sets some. */
export const COMPATIBILITY_FLAGS: string[] = ['no_nodejs_global_timers'];
