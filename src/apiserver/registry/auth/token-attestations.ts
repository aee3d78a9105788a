/** Validation of TokenRequests with attestations, which only tokens bound to a webhook configuration may carry. */
import { text, texts } from '../../../machinery/api/fields.ts';
import { isObject, type JsonObject } from '../../../machinery/api/object.ts';
import { dnsSubdomainErrors } from '../../../machinery/meta/names.ts';
import { causes, type StatusCause } from '../../../machinery/status/status.ts';

const FIELD = 'spec.attestations';
const API_GROUPS = 'admissionReviewAPIGroups';
const WEBHOOK_KINDS = ['ValidatingWebhookConfiguration', 'MutatingWebhookConfiguration'];

export const isWebhookRef = (ref: JsonObject | undefined): boolean =>
  ref?.apiVersion === 'admissionregistration.k8s.io/v1' && WEBHOOK_KINDS.includes(text(ref.kind));

/** Decoding turns an empty list into null, which errors would show. */
export const attestationsOf = ({ attestations }: JsonObject): JsonObject | undefined =>
  isObject(attestations)
    ? Object.fromEntries(Object.entries(attestations).map(([key, values]) => [key, values ?? []]))
    : undefined;

function groupErrors(group: string): string[] {
  if (group === '') return ['may not be an empty string'];
  return group === '*' ? [] : dnsSubdomainErrors(group).map((why) => `must specify a valid API Group: ${why}`);
}

function attestationFaults(attestations: JsonObject | undefined): StatusCause[] {
  const [first, ...others] = Object.entries(attestations ?? {});
  if (first === undefined || others.length > 0) {
    const why = `webhook bound requests require exactly one ${API_GROUPS} attestation`;
    return [causes.invalid(FIELD, attestations ?? null, why)];
  }
  const [key, values] = first;
  const at = `${FIELD}[${key}]`;
  if (key !== API_GROUPS) return [causes.notSupported(at, key, [API_GROUPS])];
  const [group, ...more] = texts(values);
  if (group === undefined || more.length > 0) return [causes.invalid(at, values, 'must specify a single value')];
  return groupErrors(group).map((why) => causes.invalid(`${at}[0]`, group, why));
}

/** The causes of a request that is bound to a webhook configuration. */
export function webhookTokenFaults(audiences: readonly string[], attestations: JsonObject | undefined): StatusCause[] {
  const why = 'must be length 1 when bound to a webhook config';
  const ofAudiences = audiences.length === 1 ? [] : [causes.invalid('spec.audiences', audiences, why)];
  return [...ofAudiences, ...attestationFaults(attestations)];
}

/** The cause of any other request that has attestations. */
export function strayAttestationFault(attestations: JsonObject | undefined): StatusCause | undefined {
  if (Object.keys(attestations ?? {}).length === 0) return undefined;
  return causes.invalid(
    FIELD,
    attestations,
    'attestations may only be specified with a webhook bound object reference',
  );
}
