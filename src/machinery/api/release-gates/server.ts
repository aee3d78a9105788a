import type { Release } from '../releases.ts';

/** Changes to request handling, discovery and custom resources, each with the release that made it. */
export const SERVER_CHANGES = {
  /** An update or apply that creates an object drops the deletion fields and the self link, as a create does. */
  CreateByUpdateWipesMetadata: '1.37',
  /** The syntax of a patch is checked before the object is read, and apply's errors say `patch` in place of `YAML`. */
  EarlyPatchSyntaxCheck: '1.37',
  /** An update that the field manager cannot track keeps the stored managed fields instead of dropping them. */
  UntrackedUpdateKeepsManagedFields: '1.37',
  /** A CustomResourceDefinition gets a warning for a set of objects or lists. */
  NonScalarSetWarnings: '1.37',
  /** The conflict for a CustomResourceDefinition's delete precondition begins in lower case. */
  LowerCaseDefinitionPreconditions: '1.37',
  /** Aggregated API servers are no longer asked for apidiscovery.k8s.io/v2beta1. */
  AggregatorRequiresDiscoveryV2: '1.37',
  /** OpenAPI describes `IngressRule.http`, so version 3 wraps its reference in `allOf`. */
  IngressRuleHttpDescribed: '1.37',
} as const satisfies Record<string, Release>;
