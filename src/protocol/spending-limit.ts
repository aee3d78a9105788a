/**
 * At the account's spending limit, Cloudflare rejects every call to a Durable Object and every query in one. Most callers
 * reduce a failed call to "unreachable", so the isolate remembers the cause for the error that reaches the client.
 * https://developers.cloudflare.com/durable-objects/platform/spend-management/
 */

export const SPENDING_LIMIT_ERROR =
  /Exceeded the account's spending (?:cap|limit)|reached its spending limit for Durable Objects/;
export const SPENDING_LIMIT: string =
  "the Cloudflare account has reached its spending limit for Durable Objects: the operator must raise it under Billing > Spend Management in Cloudflare's dashboard";

/** Longer than the retries that follow a rejected call. */
const REMEMBERED_MS = 20_000;

let seenAt = -Infinity;

/** Returns whether the error is that rejection. */
export function noteSpendingLimit(error: unknown): boolean {
  const isLimit = error instanceof Error && SPENDING_LIMIT_ERROR.test(error.message);
  if (isLimit) seenAt = Date.now();
  return isLimit;
}

export const isAtSpendingLimit = (): boolean => Math.abs(Date.now() - seenAt) < REMEMBERED_MS;
