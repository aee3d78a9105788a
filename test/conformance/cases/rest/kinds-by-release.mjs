// Kinds and subresources that came or went in 1.37: whether the server can decode a kind, and which subresources have tables.
const kinds = {
  v1: 'PodStatusResult',
  'certificates.k8s.io/v1': 'ClusterTrustBundle PodCertificateRequestList',
  'certificates.k8s.io/v1beta1': 'ClusterTrustBundle PodCertificateRequest',
  'certificates.k8s.io/v1alpha1': 'ClusterTrustBundle ClusterTrustBundleList DeleteOptions',
  'lifecycle.k8s.io/v1alpha1': 'Eviction EvictionList EvictionRequest EvictionRequestList',
  'networking.k8s.io/v1beta1': 'IPAddress ServiceCIDR Ingress DeleteOptions',
  'resource.k8s.io/v1': 'DeviceTaintRule',
  'scheduling.k8s.io/v1alpha2': 'PodGroup WorkloadList',
  'scheduling.k8s.io/v1alpha3': 'CompositePodGroup PodGroup Workload',
  'scheduling.k8s.io/v1beta1': 'PodGroup Workload PriorityClass',
  'storage.k8s.io/v1beta1': 'VolumeAttributesClass CSINode',
  'storagemigration.k8s.io/v1': 'StorageVersionMigration',
  'storagemigration.k8s.io/v1beta1': 'StorageVersionMigration',
};
const statuses = [
  'certificates.k8s.io/v1/namespaces/{ns}/podcertificaterequests',
  'resource.k8s.io/v1/devicetaintrules',
  'resource.k8s.io/v1/namespaces/{ns}/resourceclaims',
  'storage.k8s.io/v1/csinodes',
  'storagemigration.k8s.io/v1/storageversionmigrations',
  'apiregistration.k8s.io/v1/apiservices',
  'apiextensions.k8s.io/v1/customresourcedefinitions',
];
export default {
  steps: [
    ...Object.entries(kinds).flatMap(([apiVersion, names]) =>
      names.split(' ').map((kind) => ({ name: `${apiVersion} ${kind}`, path: '/api/v1/namespaces/{ns}/configmaps', body: { apiVersion, kind }, pick: ['message'] })),
    ),
    ...statuses.map((path) => ({ path: `/apis/${path}/none/status`, headers: { accept: 'application/json;as=Table;g=meta.k8s.io;v=v1' }, project: (b) => b.message ?? b })),
  ],
};
