import { convertTo } from '../../api/conversion.ts';
import type { JsonObject, KubeObject } from '../../api/object.ts';
import { each, has, integer, part, text, unchanged } from '../../meta/checks.ts';
import { dnsSubdomainErrors } from '../../meta/names.ts';
import { causes, type StatusCause } from '../../status/status.ts';
import type { Validator } from '../shared/validator.ts';
import { requestKeyError } from './pod-certificate-keys.ts';
import { MIN_LIFETIME_SECONDS, maxLifetimeSeconds, userAnnotationErrors } from './pod-certificate-projection.ts';
import { podCertificateStatusErrors } from './pod-certificate-status.ts';
import { signerErrors } from './signer-names.ts';

const MAX_UID_BYTES = 128;

function referenceErrors(spec: JsonObject, kind: string): StatusCause[] {
  const [name, uid] = [text(spec[`${kind}Name`]), text(spec[`${kind}UID`])];
  const out = each(`spec.${kind}Name`, name, dnsSubdomainErrors(name));
  if (uid === '') out.push(causes.invalid(`spec.${kind}UID`, uid, 'must not be empty'));
  if (Buffer.byteLength(uid) > MAX_UID_BYTES) out.push(causes.tooLong(`spec.${kind}UID`, MAX_UID_BYTES));
  return out;
}

function validateRequest(object: KubeObject): StatusCause[] {
  const spec = part(object, 'spec');
  const signer = text(spec.signerName);
  const out = [
    ...signerErrors(signer),
    ...userAnnotationErrors(part(spec, 'unverifiedUserAnnotations'), 'spec.unverifiedUserAnnotations'),
    ...['pod', 'serviceAccount', 'node'].flatMap((kind) => referenceErrors(spec, kind)),
  ];
  const at = 'spec.maxExpirationSeconds';
  if (!has(spec, 'maxExpirationSeconds')) return [...out, causes.required(at, 'must be set')];
  const [seconds, max] = [integer(spec.maxExpirationSeconds), maxLifetimeSeconds(signer)];
  if (seconds < MIN_LIFETIME_SECONDS || seconds > max)
    out.push(causes.invalid(at, seconds, `must be in the range [${MIN_LIFETIME_SECONDS}, ${max}]`));
  const error = requestKeyError(spec);
  return error === undefined ? out : [...out, error];
}

/** The spec with the deprecated key, which v1 keeps in annotations. */
const wholeSpec = (object: KubeObject) => part(convertTo(object, 'certificates.k8s.io/v1beta1'), 'spec');

/** The spec as messages show upstream's internal type. */
function internalSpec(object: KubeObject): JsonObject {
  const spec = wholeSpec(object);
  const annotations = part(spec, 'unverifiedUserAnnotations');
  return {
    SignerName: text(spec.signerName),
    PodName: text(spec.podName),
    PodUID: text(spec.podUID),
    ServiceAccountName: text(spec.serviceAccountName),
    ServiceAccountUID: text(spec.serviceAccountUID),
    NodeName: text(spec.nodeName),
    NodeUID: text(spec.nodeUID),
    MaxExpirationSeconds: spec.maxExpirationSeconds ?? null,
    PKIXPublicKey: spec.pkixPublicKey || null,
    ProofOfPossession: spec.proofOfPossession || null,
    StubPKCS10Request: spec.stubPKCS10Request || null,
    UnverifiedUserAnnotations: Object.keys(annotations).length === 0 ? null : annotations,
  };
}

export const podCertificateValidators: readonly [string, Validator][] = [
  [
    'certificates.k8s.io/podcertificaterequests',
    { create: validateRequest, update: (object, old) => unchanged(internalSpec(object), internalSpec(old), 'spec') },
  ],
  [
    'certificates.k8s.io/podcertificaterequests/status',
    {
      update: (object, old) => podCertificateStatusErrors(part(object, 'status'), part(old, 'status'), wholeSpec(old)),
    },
  ],
];
