import type { Release } from '../releases.ts';

/** Changes to the validation and strategies of other groups, each with the release that made it. */
export const RESOURCES_CHANGES = {
  /** An error that validation finds several times is reported once. */
  DistinctValidationErrors: '1.37',
  /** The metadata of a Scale is not validated, since it is not stored. */
  ScaleMetadataIgnored: '1.37',
  /** Errors in owner references name the index, and missing metadata is reported as required. */
  RevisedMetadataErrors: '1.37',
  /** A condition's missing type or status is reported as required, and a duplicate at the condition itself. */
  RevisedConditionErrors: '1.37',
  /** A changed `roleRef` and each changed field of a StatefulSet are reported as immutable. */
  UniformImmutabilityErrors: '1.37',
  /** An access review with both kinds of attributes, or neither, gets one error at `spec`. */
  AccessReviewUnionError: '1.37',
  /** The update of a Job is not also validated as a new Job. */
  JobUpdateValidatedOnce: '1.37',
  /** The error for an `endPort` below `port` shows `endPort`. */
  EndPortInError: '1.37',
  /** The error for a long attach or detach message names the limit that applies. */
  VolumeErrorLimitInError: '1.37',
  /** An autoscaler's conditions have `observedGeneration`. */
  HPAConditionObservedGeneration: '1.37',
  /** The tolerations of an allocated device are validated. */
  AllocatedTolerationValidation: '1.37',
  /** An update does not validate a device's capacity, or a class's selectors, unless it changes them. */
  DeviceValidationRatcheting: '1.37',
  /** A capacity range needs a positive step and 64-bit bounds, and errors about its default name that field. */
  StrictCapacityRange: '1.37',
} as const satisfies Record<string, Release>;
