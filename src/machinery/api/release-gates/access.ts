import type { Release } from '../releases.ts';

/** Changes to authentication, authorization, admission and CEL, each with the release that made it. */
export const ACCESS_CHANGES = {
  /** When no authorizer has an opinion, each reason starts with its authorizer's name. */
  AuthorizerNameInReasons: '1.37',
  /** A service account token that is bound to a webhook configuration is recognized, and rejected. */
  WebhookBoundTokenClaims: '1.37',
  /** The admission plugins PodGroupWorkloadExists and JobValidation no longer exist. */
  WorkloadAdmissionPluginsRemoved: '1.37',
  /** NamespaceLifecycle allows updates of objects whose namespace no longer exists. */
  UpdatesOutliveNamespace: '1.37',
  /** The Service proxy finds its backends in EndpointSlices instead of Endpoints. */
  ServiceProxyUsesEndpointSlices: '1.37',
  /** `apiserver_storage_objects` is no longer served; `apiserver_resource_objects` has its values. */
  StorageObjectsMetricHidden: '1.37',
  /** TokenRequest validates attestations and references to webhook configurations, although their gate is off. */
  WebhookBoundTokenValidation: '1.37',
  /** The audit annotation of validating policies lists up to 50 failures instead of the first. */
  AllPolicyFailuresAudited: '1.37',
  /** Stored expressions, and those of the authentication and authorization settings, may call `includes`. */
  CelIncludes: '1.37',
  /** CEL compares and adds set and map lists by the values of their items, and a repeated item stands for no other. */
  CelKeyedListFixes: '1.37',
  /** Admission expressions see built-in objects by their Go types instead of as plain JSON. */
  CelTypedObjects: '1.37',
  /** Cost estimates of validation rules take `metadata.name` and `generateName` to be DNS subdomains. */
  CelBoundedNameCost: '1.37',
  /** CEL accepts field names in backquotes. */
  CelQuotedFields: '1.37',
  /** A comprehension's variable hides qualified names, and a leading dot skips it. */
  CelLexicalScopes: '1.37',
  /** CEL has no `duration(int)`, and checks the arguments of `lists.range`, `indexOf`, `or` and `orValue`. */
  CelStricterArguments: '1.37',
  /** `matches` costs the same as a function and as a method, and `startsWith` and `endsWith` cost by their argument. */
  CelCallCostFixes: '1.37',
} as const satisfies Record<string, Release>;
