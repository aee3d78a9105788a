import type { Release } from '../releases.ts';

/** Changes to certificates and the identity of nodes, each with the release that made it. */
export const CERTIFICATES_CHANGES = {
  /** The table of CustomResourceDefinitions shows their scope, versions and names. */
  DefinitionTableColumns: '1.37',
  /** A table marks only the StorageClass that is the default in effect, and only in a list. */
  EffectiveDefaultStorageClass: '1.37',
  /** The Node authorizer knows `csinodes/status`, and looks at the subresource before the verb. */
  NodeCSINodeStatus: '1.37',
  /** A node may not change `status.nodeAllocatableResourceClaimStatuses` of its pods. */
  NodeKeepsAllocatableClaims: '1.37',
  /** The refusal of a node's token audience does not mention the pod's volumes. */
  ShortAudienceRefusal: '1.37',
} as const satisfies Record<string, Release>;
