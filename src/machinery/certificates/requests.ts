/** The request of a CertificateSigningRequest, and the rules for what it may ask. */
import { Buffer } from 'node:buffer';
import { decodePem } from '../../util/pem-der.ts';
import { text } from '../api/fields.ts';
import type { JsonObject } from '../api/object.ts';
import { NAME_KINDS, type NameKind } from './x509/alternative-names.ts';
import { fail, orError, X509Error } from './x509/der.ts';
import { type CertificateRequest, parseCertificateRequest } from './x509/request.ts';
import { signatureError } from './x509/signature.ts';

const NODES = 'system:nodes';
const NODE_PREFIX = 'system:node:';

const CLIENT_SIGNER = 'kubernetes.io/kube-apiserver-client';
export const KUBELET_CLIENT_SIGNER = 'kubernetes.io/kube-apiserver-client-kubelet';
const KUBELET_SERVING_SIGNER = 'kubernetes.io/kubelet-serving';
const LEGACY_SIGNER = 'kubernetes.io/legacy-unknown';

/** A request whose signature is valid. */
export type VerifiedRequest = CertificateRequest & { publicKey: NonNullable<CertificateRequest['publicKey']> };

function parse(base64: string): CertificateRequest {
  const [block] = decodePem(Buffer.from(base64, 'base64').toString('latin1'));
  if (block?.type !== 'CERTIFICATE REQUEST') fail('PEM block type must be CERTIFICATE REQUEST');
  return parseCertificateRequest(Buffer.from(block.rawData));
}

/** By spec, so that the checks of one write share one parse. Admission may replace the text. */
const parsed = new WeakMap<JsonObject, { base64: string; request: CertificateRequest | X509Error }>();

function requestOf(spec: JsonObject): CertificateRequest | X509Error {
  const base64 = text(spec.request);
  const cached = parsed.get(spec);
  if (cached?.base64 === base64) return cached.request;
  const request = orError(() => parse(base64));
  parsed.set(spec, { base64, request });
  return request;
}

export function verifiedRequestOf(spec: JsonObject): VerifiedRequest | X509Error {
  const request = requestOf(spec);
  if (request instanceof X509Error) return request;
  const error = signatureError(request.signature, request.publicKey);
  return error === undefined ? (request as VerifiedRequest) : new X509Error(error);
}

/** The rule of CertificateSubjectRestriction. */
export function superuserError(spec: JsonObject): string | undefined {
  if (spec.signerName !== CLIENT_SIGNER) return undefined;
  const request = requestOf(spec);
  if (request instanceof X509Error) return `failed to parse CSR: ${request.message}`;
  if (!request.subject.organizations.includes('system:masters')) return undefined;
  return `use of ${CLIENT_SIGNER} signer with system:masters group is not allowed`;
}

/** The rule of NodeRestriction: a node asks for kubelet certificates only in its own name. */
export function otherNodeError(spec: JsonObject, username: string): string | undefined {
  if (spec.signerName !== KUBELET_CLIENT_SIGNER && spec.signerName !== KUBELET_SERVING_SIGNER) return undefined;
  const request = requestOf(spec);
  if (request instanceof X509Error) return `unable to parse csr: ${request.message}`;
  return request.subject.commonName === username ? undefined : `can only create a node CSR with CN=${username}`;
}

function organizationError({ subject: { organizations } }: CertificateRequest): string | undefined {
  return organizations.length === 1 && organizations[0] === NODES ? undefined : `subject organization is not ${NODES}`;
}

function commonNameError({ subject }: CertificateRequest): string | undefined {
  return subject.commonName.startsWith(NODE_PREFIX)
    ? undefined
    : `subject common name does not begin with ${NODE_PREFIX}`;
}

function namesError({ names }: CertificateRequest, allowed: readonly NameKind[]): string | undefined {
  const requested = [...NAME_KINDS.values()].filter((kind) => names[kind].length > 0);
  if (allowed.length > 0 && !allowed.some((kind) => requested.includes(kind)))
    return 'DNS or IP subjectAltName is required';
  const forbidden = requested.find((kind) => !allowed.includes(kind));
  return forbidden && `${forbidden} subjectAltNames are not allowed`;
}

function kubeletUsagesError(usages: readonly string[], purpose: string): string | undefined {
  const given = new Set(usages.filter((usage) => usage !== 'key encipherment'));
  if (given.size === 2 && given.has('digital signature') && given.has(purpose)) return undefined;
  return `usages did not match [${['digital signature', 'key encipherment', purpose].sort().join(' ')}]`;
}

const CLIENT_USAGES: readonly string[] = ['digital signature', 'key encipherment', 'client auth'];

/** Why a signer rejects a request. */
type Signer = (request: CertificateRequest, usages: readonly string[]) => string | undefined;

const client: Signer = (_, usages) => {
  const bad = usages.find((usage) => !CLIENT_USAGES.includes(usage));
  if (bad !== undefined) return `invalid usage for client certificate: ${bad}`;
  return usages.includes('client auth') ? undefined : 'missing required usage for client certificate: client auth';
};

const kubeletClient: Signer = (request, usages) =>
  organizationError(request) ??
  namesError(request, []) ??
  commonNameError(request) ??
  kubeletUsagesError(usages, 'client auth');

const kubeletServing: Signer = (request, usages) =>
  organizationError(request) ??
  namesError(request, ['DNS', 'IP']) ??
  kubeletUsagesError(usages, 'server auth') ??
  commonNameError(request);

/** The signers that use the cluster's CA. */
export const signers: ReadonlyMap<string, Signer> = new Map<string, Signer>([
  [CLIENT_SIGNER, client],
  [KUBELET_CLIENT_SIGNER, kubeletClient],
  [KUBELET_SERVING_SIGNER, kubeletServing],
  [LEGACY_SIGNER, () => undefined],
]);
