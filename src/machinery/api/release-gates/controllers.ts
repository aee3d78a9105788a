import type { Release } from '../releases.ts';

/** Changes to controllers and the scheduler, each with the release that made it. */
export const CONTROLLERS_CHANGES = {
  /** A device that one claim of a pod gets for admin access is not given to its later claims. */
  AdminAccessExcludesLaterClaims: '1.37',
  /** An allocation lists each config once, and without `requests` if it applies to all. */
  CompactDeviceConfigs: '1.37',
  /** The error of a device selector names the device, and says how to guard against a missing key. */
  DeviceSelectorErrorDetails: '1.37',
  /** A device's NoExecute taint also evicts a pod that has it as an extended resource. */
  DeviceTaintsEvictExtendedResources: '1.37',
  /** An autoscaler whose pods have several autoscalers names two of them. */
  HPAAmbiguityNamesTwo: '1.37',
  /** The error of an object metric names the metric, the object and the cause in this order. */
  HPAObjectMetricErrorOrder: '1.37',
  /** An unschedulable pod's message names a planned preemption, and omits that no claim can be deallocated. */
  SchedulerPreemptionMessages: '1.37',
  /** A StatefulSet with `OnDelete` also makes its update revision the current one when all pods have it. */
  StatefulSetOnDeleteCompletes: '1.37',
  /** The StatefulSet controller keeps the conditions that others wrote. */
  StatefulSetKeepsConditions: '1.37',
  /** A parallel StatefulSet replaces outdated pods that are unavailable without regard to `maxUnavailable`. */
  StatefulSetReplacesUnavailableFirst: '1.37',
} as const satisfies Record<string, Release>;
