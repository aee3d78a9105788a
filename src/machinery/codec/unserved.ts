import { perRelease, type Release, releasesUpTo } from '../api/releases.ts';

/** Kinds that upstream can read though no endpoint serves them, by group and version (lists go without saying). */
const UNSERVED: Readonly<Record<string, string>> = {
  'admission.k8s.io/v1beta1': 'AdmissionReview',
  'admissionregistration.k8s.io/v1alpha1': 'ValidatingAdmissionPolicy ValidatingAdmissionPolicyBinding',
  'admissionregistration.k8s.io/v1beta1':
    'MutatingWebhookConfiguration ValidatingAdmissionPolicy ValidatingAdmissionPolicyBinding ValidatingWebhookConfiguration',
  'apiextensions.k8s.io/v1beta1': 'CustomResourceDefinition',
  'apiregistration.k8s.io/v1beta1': 'APIService',
  'apps/v1beta1': 'ControllerRevision Deployment DeploymentRollback Scale StatefulSet',
  'apps/v1beta2': 'ControllerRevision DaemonSet Deployment ReplicaSet Scale StatefulSet',
  'authentication.k8s.io/v1alpha1': 'SelfSubjectReview',
  'authentication.k8s.io/v1beta1': 'SelfSubjectReview TokenReview',
  'authorization.k8s.io/v1beta1':
    'LocalSubjectAccessReview SelfSubjectAccessReview SelfSubjectRulesReview SubjectAccessReview',
  'batch/v1beta1': 'CronJob',
  'certificates.k8s.io/v1beta1': 'CertificateSigningRequest PodCertificateRequest',
  'coordination.k8s.io/v1beta1': 'Lease',
  'discovery.k8s.io/v1beta1': 'EndpointSlice',
  'events.k8s.io/v1beta1': 'Event',
  'extensions/v1beta1': 'DaemonSet Deployment DeploymentRollback Ingress NetworkPolicy ReplicaSet Scale',
  'flowcontrol.apiserver.k8s.io/v1beta1': 'FlowSchema PriorityLevelConfiguration',
  'flowcontrol.apiserver.k8s.io/v1beta2': 'FlowSchema PriorityLevelConfiguration',
  'flowcontrol.apiserver.k8s.io/v1beta3': 'FlowSchema PriorityLevelConfiguration',
  'imagepolicy.k8s.io/v1alpha1': 'ImageReview',
  'internal.apiserver.k8s.io/v1alpha1': 'StorageVersion',
  'networking.k8s.io/v1beta1': 'Ingress IngressClass',
  'node.k8s.io/v1alpha1': 'RuntimeClass',
  'node.k8s.io/v1beta1': 'RuntimeClass',
  'policy/v1beta1': 'Eviction PodDisruptionBudget',
  'rbac.authorization.k8s.io/v1alpha1': 'ClusterRole ClusterRoleBinding Role RoleBinding',
  'rbac.authorization.k8s.io/v1beta1': 'ClusterRole ClusterRoleBinding Role RoleBinding',
  'resource.k8s.io/v1alpha3': 'ResourcePoolStatusRequest',
  'scheduling.k8s.io/v1alpha2': 'PodGroup Workload',
  'scheduling.k8s.io/v1beta1': 'PriorityClass',
  'storage.k8s.io/v1alpha1': 'CSIStorageCapacity VolumeAttachment VolumeAttributesClass',
  'storage.k8s.io/v1beta1': 'CSIDriver CSINode CSIStorageCapacity StorageClass VolumeAttachment',
  'storagemigration.k8s.io/v1beta1': 'StorageVersionMigration',
  v1: 'List PodStatusResult RangeAllocation SerializedReference',
};

/** Where a release's lists differ from those of the release before it. */
const UNSERVED_SINCE: Readonly<Partial<Record<Release, typeof UNSERVED>>> = {
  '1.37': {
    'certificates.k8s.io/v1alpha1': 'ClusterTrustBundle',
    'certificates.k8s.io/v1beta1': 'CertificateSigningRequest',
    'lifecycle.k8s.io/v1alpha1': 'Eviction EvictionList EvictionRequest',
    'networking.k8s.io/v1beta1': 'IPAddress Ingress IngressClass ServiceCIDR',
    'scheduling.k8s.io/v1alpha2': '',
    'scheduling.k8s.io/v1alpha3': 'CompositePodGroup PodGroup Workload',
    'scheduling.k8s.io/v1beta1': 'PodGroup PriorityClass Workload',
    'storage.k8s.io/v1beta1':
      'CSIDriver CSINode CSIStorageCapacity StorageClass VolumeAttachment VolumeAttributesClass',
    'storagemigration.k8s.io/v1beta1': '',
    v1: 'List RangeAllocation SerializedReference',
  },
};

/** These have no lists. */
const ALONE = /(Review|Scale|Rollback|Eviction|List|Result|Allocation|Reference)$/;

const withLists = (names: string): string[] =>
  names.split(' ').flatMap((name) => (ALONE.test(name) ? [name] : [name, `${name}List`]));

const kindsOf = perRelease((release): ReadonlyMap<string, readonly string[]> => {
  const tables = [UNSERVED, ...releasesUpTo(release).map((one) => UNSERVED_SINCE[one] ?? {})];
  return new Map(
    tables
      .flatMap(Object.entries<string>)
      .map(([groupVersion, names]) => [groupVersion, names === '' ? [] : withLists(names)]),
  );
});

/** The kinds of a group version that no endpoint serves, and that upstream can still read and convert. */
export const unservedKinds = (groupVersion: string, release: Release): readonly string[] =>
  kindsOf(release).get(groupVersion) ?? [];
