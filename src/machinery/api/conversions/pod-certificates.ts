/**
 * A v1beta1 PodCertificateRequest may have a key and a proof of possession in place of a stub request. v1, the stored
 * version, has no fields for them and keeps them in annotations.
 */
import { mapOf, text } from '../fields.ts';
import type { KubeObject } from '../object.ts';

const V1 = 'certificates.k8s.io/v1';
const KEY = 'certificates.k8s.io/pkix-public-key';
const PROOF = 'certificates.k8s.io/proof-of-possession';

export function podCertificateToV1(object: KubeObject): KubeObject {
  const { pkixPublicKey, proofOfPossession, ...spec } = mapOf(object.spec);
  if (text(pkixPublicKey) === '') return { ...object, apiVersion: V1, spec };
  const annotations = { ...object.metadata.annotations, [KEY]: text(pkixPublicKey), [PROOF]: text(proofOfPossession) };
  return { ...object, apiVersion: V1, metadata: { ...object.metadata, annotations }, spec };
}

/** Beside a stub request the annotations mean nothing: their key was never verified. */
export function podCertificateFromV1(object: KubeObject): KubeObject {
  const spec = mapOf(object.spec);
  const converted = { ...object, apiVersion: `${V1}beta1` };
  if (text(spec.stubPKCS10Request) !== '')
    return { ...converted, spec: { ...spec, pkixPublicKey: null, proofOfPossession: null } };
  const { annotations: all, ...metadata } = object.metadata;
  const { [KEY]: pkixPublicKey = null, [PROOF]: proofOfPossession = null, ...annotations } = all ?? {};
  return {
    ...converted,
    metadata: Object.keys(annotations).length === 0 ? metadata : { ...metadata, annotations },
    spec: { ...spec, pkixPublicKey, proofOfPossession },
  };
}
