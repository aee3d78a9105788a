/**
 * The internal types that Gunwale's validation errors print, as `structure` and `structureDiff` do. Each is a package
 * of upstream's `pkg/apis` and a type. The types that they contain are added automatically.
 */
export const INTERNAL_TYPE_ROOTS: readonly string[] = [
  'apps.DaemonSetUpdateStrategy',
  'apps.DeploymentStrategy',
  'apps.StatefulSetUpdateStrategy',
  'batch.PodFailurePolicy',
  'batch.SuccessPolicy',
  'core.EventSource',
  'core.HostIP',
  'core.NodeAddress',
  'core.PersistentVolumeClaim',
  'core.PersistentVolumeSource',
  'core.PodIP',
  'core.PodTemplateSpec',
  'core.ScopeSelector',
  'core.ServicePort',
  'core.Taint',
  'networking.ParentReference',
  'resource.AllocationResult',
  'resource.DeviceAttribute',
  'resource.ResourceClaimTemplateSpec',
  'storage.CSINodeDriver',
  'storage.VolumeAttachmentSpec',
];
