/** What the tables cover beyond kube-apiserver's defaults. A gate that a release lacks or has on is skipped. */
import { UNIMPLEMENTED } from '../../../src/apiserver/config/runtime-config.ts';

/** Every alpha and beta version, without the resources that Gunwale does not implement. */
export const RUNTIME_CONFIG: string = [
  'api/all=true',
  ...UNIMPLEMENTED.flatMap(([groupVersion, resources]) =>
    resources.split(' ').map((resource) => `${groupVersion}/${resource}=false`),
  ),
].join();

/** Gates without which kube-apiserver does not serve an optional resource that Gunwale implements. */
export const API_GATES: readonly string[] = ['ClusterTrustBundle', 'DRADeviceTaintRules'];

/**
 * Gates that are off by default and whose fields Gunwale drops in code (gated-fields.ts). They are on while the
 * strategies are read; otherwise metadata-strategies.json would clear these fields whatever the gate says.
 */
export const FIELD_GATES: readonly string[] = [
  'ClusterTrustBundleProjection',
  'ContainerStopSignals',
  'DRAListTypeAttributes',
  'DRANodeAllocatableResources',
  'MaxUnavailableStatefulSet',
  'VolumeLimitScaling',
];
