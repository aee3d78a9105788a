/** What the status of a ResourceClaim can hold. Validation enforces it, and controllers plan within it. */

export const MAX_CLAIM_CONSUMERS = 256;
export const MAX_ALLOCATION_RESULTS = 32;
export const MAX_ALLOCATION_CONFIGS = 64;
