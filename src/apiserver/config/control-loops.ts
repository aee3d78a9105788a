/** Names that `--control-loops` takes: loops of a controller-manager, which may run beside this server instead. */
export const loopNames = [
  'namespace',
  'serviceaccount',
  'root-ca-cert-publisher',
  'garbage-collector',
  'clusterrole-aggregation',
  'resourcequota',
  'validatingadmissionpolicy-status',
  'csr',
  'tokencleaner',
  'bootstrapsigner',
  'serviceaccount-token',
  'legacy-service-account-token-cleaner',
  'pvc-protection',
  'pv-protection',
  'volumeattributesclass-protection',
  'persistentvolume-phase',
  'ephemeral-volume',
  'resource-claim',
  'service-cidr',
  'podgc',
  'ttl',
] as const;

export type LoopName = (typeof loopNames)[number];

export const isLoopOn = (choice: 'all' | 'none' | readonly LoopName[], loop: LoopName): boolean =>
  choice === 'all' || (choice !== 'none' && choice.includes(loop));
