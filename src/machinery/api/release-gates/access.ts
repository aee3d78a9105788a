import type { Release } from '../releases.ts';

/** Changes to authentication, authorization, admission and CEL, each with the release that made it. */
export const ACCESS_CHANGES = {
  /** When no authorizer has an opinion, each reason starts with its authorizer's name. */
  AuthorizerNameInReasons: '1.37',
  /** The admission plugins PodGroupWorkloadExists and JobValidation no longer exist. */
  WorkloadAdmissionPluginsRemoved: '1.37',
  /** The Service proxy finds its backends in EndpointSlices instead of Endpoints. */
  ServiceProxyUsesEndpointSlices: '1.37',
  /** `apiserver_storage_objects` is no longer served; `apiserver_resource_objects` has its values. */
  StorageObjectsMetricHidden: '1.37',
  /** TokenRequest validates attestations and references to webhook configurations, although their gate is off. */
  WebhookBoundTokenValidation: '1.37',
  /** The audit annotation of validating policies lists up to 50 failures instead of the first. */
  AllPolicyFailuresAudited: '1.37',
} as const satisfies Record<string, Release>;
