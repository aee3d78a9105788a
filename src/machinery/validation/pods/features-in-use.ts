/** An object that already uses a feature stays valid when the feature's gate is turned off. */

import { type Features, type Gate, isEnabled } from '../../api/features.ts';
import type { JsonObject, KubeObject } from '../../api/object.ts';
import { POD_SPEC_PATHS } from '../../api/pod-spec-paths.ts';
import type { Resource } from '../../api/resource.ts';
import { has, part, parts, text, texts } from '../../meta/checks.ts';
import { restartsAll } from './container-statuses.ts';
import type { Exemption, UpdateFeatures } from './exemptions.ts';
import { isComparison, selectedKeys } from './scheduling.ts';
import { containersOf } from './visit.ts';

type Uses = readonly (readonly [Gate, (spec: JsonObject) => boolean])[];

const hasMergedKeys = (constraint: JsonObject): boolean =>
  !selectedKeys(constraint).isDisjointFrom(new Set(texts(constraint, 'matchLabelKeys')));

const POD_SPEC: Uses = [
  [
    'MatchLabelKeysInPodTopologySpreadSelectorMerge',
    (spec) => parts(spec, 'topologySpreadConstraints').some(hasMergedKeys),
  ],
  ['RestartAllContainersOnContainerExits', restartsAll],
  ['SELinuxMount', (spec) => has(part(spec, 'securityContext'), 'seLinuxChangePolicy')],
  ['TaintTolerationComparisonOperators', (spec) => parts(spec, 'tolerations').some(isComparison)],
  ['UserNamespacesHostNetworkSupport', (spec) => spec.hostUsers === false && spec.hostNetwork === true],
];

const hasEmptyImageReference = (spec: JsonObject): boolean =>
  parts(spec, 'volumes').some((volume) => has(volume, 'image') && text(part(volume, 'image').reference) === '');

const hasSysAdminWithoutEscalation = (spec: JsonObject): boolean =>
  containersOf(spec, '').some(([container]) => {
    const context = part(container, 'securityContext');
    return (
      context.allowPrivilegeEscalation !== true && texts(part(context, 'capabilities'), 'add').includes('CAP_SYS_ADMIN')
    );
  });

/** Each exemption, the gate that grants it, and the pod specs that get it. */
const EXEMPTIONS: readonly (readonly [Exemption, Gate, (spec: JsonObject) => boolean])[] = [
  ['emptyImageReference', 'TemplateImageReferenceRequired', hasEmptyImageReference],
  ['sysAdminWithoutEscalation', 'SysAdminAllowedOnUpdate', hasSysAdminWithoutEscalation],
];

function namesServiceByDigit(spec: JsonObject): boolean {
  const paths = parts(spec, 'rules').flatMap((rule) => parts(part(rule, 'http'), 'paths'));
  const backends = [part(spec, 'defaultBackend'), ...paths.map((path) => part(path, 'backend'))];
  return backends.some((backend) => /^\d/.test(text(part(backend, 'service').name)));
}

const USES: ReadonlyMap<string, { path: string[]; uses: Uses }> = new Map([
  ...Object.entries(POD_SPEC_PATHS).map(([key, path]) => [key, { path: path.split('.'), uses: POD_SPEC }] as const),
  ['networking.k8s.io/ingresses', { path: ['spec'], uses: [['RelaxedServiceNameValidation', namesServiceByDigit]] }],
]);

/** The gates to validate an update with: the cluster's, and those that the old object uses. */
export function gatesForUpdate(
  { group, resource }: Resource,
  old: KubeObject,
  gates: Features | undefined,
): UpdateFeatures | undefined {
  const { path = [], uses = [] } = USES.get(`${group}/${resource}`) ?? {};
  const spec = path.reduce<JsonObject>(part, old);
  const kept = uses.filter(([gate, isUsed]) => !isEnabled(gates, gate) && isUsed(spec));
  const exemptions = (uses === POD_SPEC ? EXEMPTIONS : [])
    .filter(([, gate, applies]) => isEnabled(gates, gate) && applies(spec))
    .map(([exemption]) => exemption);
  if (kept.length + exemptions.length === 0) return gates;
  const featureGates = { ...gates?.featureGates, ...Object.fromEntries(kept.map(([gate]) => [gate, true])) };
  return { kubernetesVersion: gates?.kubernetesVersion, featureGates, exemptions };
}
