/** Warnings about admission policies, their bindings and webhook configurations. */
import { isOn } from '../../../machinery/api/features.ts';
import type { KubeObject } from '../../../machinery/api/object.ts';
import { reviewRuleWarnings } from '../../admission/matching/reviews.ts';

const STATIC_SUFFIX = '.static.k8s.io';

/** A create with such a name fails validation instead, if manifest-based configuration is on. */
function reservedName({ metadata }: KubeObject): string[] {
  if (!(metadata.name ?? '').endsWith(STATIC_SUFFIX)) return [];
  const why = 'are reserved for static manifest-based configurations and cannot be managed via the API';
  return [`metadata.name: names ending with "${STATIC_SUFFIX}" ${why}`];
}

const webhooks = (configuration: KubeObject): string[] => [
  ...reservedName(configuration),
  ...(isOn('ExcludeAdmissionWebhookVirtualResources') ? reviewRuleWarnings(configuration) : []),
];

const GROUP = 'admissionregistration.k8s.io';

/** By `group/resource`. They read the cluster's gates with `isOn`. */
export const admissionWarnings: readonly [string, (object: KubeObject) => string[]][] = [
  [`${GROUP}/mutatingadmissionpolicies`, reservedName],
  [`${GROUP}/mutatingadmissionpolicybindings`, reservedName],
  [`${GROUP}/mutatingwebhookconfigurations`, webhooks],
  [`${GROUP}/validatingadmissionpolicies`, reservedName],
  [`${GROUP}/validatingadmissionpolicybindings`, reservedName],
  [`${GROUP}/validatingwebhookconfigurations`, webhooks],
];
