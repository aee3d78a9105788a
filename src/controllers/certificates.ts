import { nodeOf } from '../apiserver/authz/node.ts';
import { chosen } from '../apiserver/config/admission/order.ts';
import type { Config } from '../apiserver/config/index.ts';
import { isEnabled } from '../machinery/api/features.ts';
import { condition, int, mapOf, objects, text, texts } from '../machinery/api/fields.ts';
import type { JsonObject, KubeObject } from '../machinery/api/object.ts';
import { formatTime } from '../machinery/api/time.ts';
import { removalOf } from '../machinery/certificates/deadlines.ts';
import {
  KUBELET_CLIENT_SIGNER,
  otherNodeError,
  signers,
  superuserError,
  verifiedRequestOf,
} from '../machinery/certificates/requests.ts';
import { SigningError, signRequest } from '../machinery/certificates/sign.ts';
import { fail, X509Error } from '../machinery/certificates/x509/der.ts';
import { logLimited } from '../protocol/platform-errors.ts';
import type { ControllerClient } from './runtime/client.ts';
import { unlessMissing } from './runtime/connection.ts';
import type { Outcome } from './runtime/outcome.ts';

const PATH = '/apis/certificates.k8s.io/v1/certificatesigningrequests';
const REVIEWS = '/apis/authorization.k8s.io/v1/subjectaccessreviews';
/** A request that nobody may make today is looked at again: access may be granted meanwhile. */
const UNAUTHORIZED_MS = 60_000;

/** The permission by which a kubelet's request is approved, and what its approval says. */
const APPROVALS = [
  {
    subresource: 'selfnodeclient',
    message: 'Auto approving self kubelet client certificate after SubjectAccessReview.',
  },
  { subresource: 'nodeclient', message: 'Auto approving kubelet client certificate after SubjectAccessReview.' },
] as const;

/**
 * Repeats what admission and approval required of the subject. A release up to 0.2.0 may have admitted or approved the
 * request, and read another name in it.
 */
function subjectError(request: KubeObject, config: Config): string | undefined {
  const spec = mapOf(request.spec);
  const name = text(spec.username);
  const plugins = chosen(config.admissionPlugins);
  const isRenewal = condition(mapOf(request.status).conditions, 'Approved')?.message === APPROVALS[0].message;
  const isRestrictedNode =
    plugins.includes('NodeRestriction') &&
    !isEnabled(config, 'AllowInsecureKubeletCertificateSigningRequests') &&
    nodeOf({ name, groups: texts(spec.groups), extra: {} }) !== undefined;
  return (
    (isRenewal || isRestrictedNode ? otherNodeError(spec, name) : undefined) ??
    (plugins.includes('CertificateSubjectRestriction') ? superuserError(spec) : undefined)
  );
}

/**
 * The controllers of certificate signing requests: approves those of kubelets that may make them, signs those that are
 * approved for a signer of the cluster's authority, and removes old ones.
 */
export async function syncCertificateRequest(cluster: ControllerClient, name: string): Promise<Outcome> {
  const path = `${PATH}/${encodeURIComponent(name)}`;
  const request = await unlessMissing(cluster.api.get(path));
  if (request === undefined) return 'done';
  const { now } = cluster;
  const removal = removalOf(request);
  if (removal <= now) {
    await unlessMissing(cluster.api.delete(path, { preconditions: { uid: request.metadata.uid ?? '' } }));
    return 'done';
  }
  const isWaiting = await advance(cluster, path, request);
  const pause = Math.min(removal - now, isWaiting ? UNAUTHORIZED_MS : Number.POSITIVE_INFINITY);
  return Number.isFinite(pause) ? { again: pause } : 'done';
}

/** Does what a request waits for; whether it still waits for somebody's permission. */
async function advance(cluster: ControllerClient, path: string, request: KubeObject): Promise<boolean> {
  const { conditions, certificate } = mapOf(request.status);
  const is = (type: string) => condition(conditions, type)?.status === 'True';
  if (text(certificate) !== '' || is('Denied') || is('Failed')) return false;
  if (!is('Approved')) return approve(cluster, path, request);
  await sign(cluster, path, request);
  return false;
}

async function approve(cluster: ControllerClient, path: string, request: KubeObject): Promise<boolean> {
  const spec = mapOf(request.spec);
  if (spec.signerName !== KUBELET_CLIENT_SIGNER) return false;
  const parsed = verifiedRequestOf(spec);
  if (parsed instanceof X509Error) return false;
  if (signers.get(KUBELET_CLIENT_SIGNER)?.(parsed, texts(spec.usages)) !== undefined) return false;
  const isOwn = spec.username === parsed.subject.commonName;
  for (const { subresource, message } of APPROVALS) {
    if (subresource === 'selfnodeclient' && !isOwn) continue;
    if (!(await mayCreate(cluster, spec, subresource))) continue;
    await addCondition(cluster, `${path}/approval`, request, { type: 'Approved', reason: 'AutoApproved', message });
    return false;
  }
  return true;
}

async function mayCreate(cluster: ControllerClient, spec: JsonObject, subresource: string): Promise<boolean> {
  const { username, uid, groups, extra } = spec;
  const resource = { group: 'certificates.k8s.io', resource: 'certificatesigningrequests', version: '*' };
  const review = await cluster.api.create(REVIEWS, {
    apiVersion: 'authorization.k8s.io/v1',
    kind: 'SubjectAccessReview',
    spec: {
      user: username ?? '',
      ...(uid && { uid }),
      ...(groups && { groups }),
      ...(extra && { extra }),
      resourceAttributes: { ...resource, verb: 'create', subresource },
    },
  });
  return mapOf(review.status).allowed === true;
}

async function sign(cluster: ControllerClient, path: string, request: KubeObject): Promise<void> {
  const { config } = cluster.connection;
  const authority = config.clusterSigning;
  const spec = mapOf(request.spec);
  const { signerName, usages, expirationSeconds } = spec;
  const errorOf = signers.get(text(signerName));
  if (errorOf === undefined || authority === undefined) return;
  const lifetime = int(expirationSeconds) || undefined;
  try {
    const parsed = verifiedRequestOf(spec);
    if (parsed instanceof X509Error) throw parsed;
    const message = errorOf(parsed, texts(usages)) ?? subjectError(request, config);
    if (message !== undefined) fail(message);
    const pem = await signRequest(parsed, texts(usages), lifetime, authority, cluster.connection.now());
    await cluster.api.update(`${path}/status`, {
      ...request,
      status: { ...mapOf(request.status), certificate: btoa(pem) },
    });
  } catch (error) {
    if (error instanceof X509Error) {
      const failed = { type: 'Failed', reason: 'SignerValidationFailure', message: error.message };
      return addCondition(cluster, `${path}/status`, request, failed);
    }
    if (!(error instanceof SigningError)) throw error;
    logLimited('control loop', `certificate signing request ${request.metadata.name}: ${error.message}`);
  }
}

async function addCondition(
  cluster: ControllerClient,
  path: string,
  request: KubeObject,
  added: JsonObject,
): Promise<void> {
  const status = mapOf(request.status);
  const lastUpdateTime = formatTime(cluster.connection.now());
  const conditions = [...objects(status.conditions), { status: 'True', lastUpdateTime, ...added }];
  await cluster.api.update(path, { ...request, status: { ...status, conditions } });
}
