/** Fields of alpha features that Gunwale refuses to enable. It drops them before validation, so their rules are left out. */
export const DROPPED_FIELDS: ReadonlySet<unknown> = new Set([
  'compatibilityGroups',
  'derivedAttributes',
  'evictionResponders',
  'healthStatus',
  'nodeAllocatableResourceClaimStatuses',
  'nodeAllocatableResources',
  'partitionTypeAttribute',
  'podPreemptionPolicy',
  'scheduling',
  'skipNodeOperations',
  'volumeHealth',
]);
