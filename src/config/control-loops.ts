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
] as const;

export type LoopName = (typeof loopNames)[number];

export const isLoopOn = (choice: 'all' | 'none' | readonly LoopName[], loop: LoopName): boolean =>
  choice === 'all' || (choice !== 'none' && choice.includes(loop));
