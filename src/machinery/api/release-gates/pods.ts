import type { Release } from '../releases.ts';

/** Changes to pod specs and the core group, each with the release that made it. */
export const PODS_CHANGES = {
  /** A Binding's target must be a valid node name. */
  BindingTargetValidation: '1.37',
  /** Pod status updates keep the claim statuses that they omit. */
  ClaimStatusesKept: '1.37',
  /** A new pod's QoS class is always computed, even if the client sent one. */
  ComputedQosClass: '1.37',
  /** A container status may report any 32-bit uid. */
  ContainerStatusFullUidRange: '1.37',
  /** Deleting a Service leaves its Endpoints to the controller. */
  EndpointsOutliveService: '1.37',
  /** An event's namespace is validated only as metadata. */
  EventNamespaceValidatedOnce: '1.37',
  /** An eviction that a disruption budget refuses with 403 has a cause. */
  EvictionForbiddenCauses: '1.37',
  /** `allocatedResourcesStatus` may name the claim that backs an extended resource. */
  ExtendedResourceClaimHealth: '1.37',
  /** Host namespace settings are validated as part of the pod spec, not of its security context. */
  HostNamespacesInPodSpec: '1.37',
  /** The obsolete init container annotations are dropped after admission, not during decoding. */
  InitContainerAnnotationsDroppedLate: '1.37',
  /** `podIP` and `podIPs` must be set together. */
  PodIPConsistency: '1.37',
  /** A pod's requested, allocated and actual resources are each summed before the largest is taken. */
  PodResourcesSummedFirst: '1.37',
  /** Errors for a changed `providerID` tell modifying from clearing. */
  ProviderIDUpdateErrors: '1.37',
  /** Containers with resource claims can be resized, and a resize cannot change the claims. */
  ResizeKeepsClaims: '1.37',
  /** A pod spec that has CAP_SYS_ADMIN may be updated to, or with, `allowPrivilegeEscalation: false`. */
  SysAdminAllowedOnUpdate: '1.37',
  /** Image volumes need a reference in pod templates too. */
  TemplateImageReferenceRequired: '1.37',
} as const satisfies Record<string, Release>;
