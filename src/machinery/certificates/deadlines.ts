import { firstDer } from '../../util/pem-der.ts';
import { mapOf, objects, text } from '../api/fields.ts';
import type { KubeObject } from '../api/object.ts';
import { parseCertificate } from './x509/certificate.ts';

const HOUR_MS = 3_600_000;
/** How long a request is kept that was answered, and one that waits for an answer or a certificate. */
const ANSWERED_MS = HOUR_MS;
const WAITING_MS = 24 * HOUR_MS;

function endOf(certificate: string): number {
  try {
    return parseCertificate(firstDer(atob(certificate))).notAfter;
  } catch {
    return Number.POSITIVE_INFINITY;
  }
}

/** Of the first certificate in a request's status, in milliseconds; NaN if it does not parse. */
export function lifetimeOf(certificate: string): number {
  try {
    const { notBefore, notAfter } = parseCertificate(firstDer(atob(certificate)));
    return notAfter - notBefore;
  } catch {
    return Number.NaN;
  }
}

/**
 * When a certificate signing request is to be removed, in milliseconds since 1970: an hour after it was denied, has
 * failed or was approved and signed; a day after it came or was approved and nothing followed; with its certificate.
 */
export function removalOf(request: KubeObject): number {
  const status = mapOf(request.status);
  const certificate = text(status.certificate);
  const conditions = objects(status.conditions);
  const waits = Date.parse(request.metadata.creationTimestamp ?? '') + WAITING_MS;
  if (conditions.length === 0) return waits;
  const deadlines = conditions.map(({ type, lastUpdateTime }) => {
    const since = Date.parse(text(lastUpdateTime));
    if (Number.isNaN(since)) return Number.POSITIVE_INFINITY;
    if (type === 'Denied' || type === 'Failed') return since + ANSWERED_MS;
    return type === 'Approved' ? since + (certificate === '' ? WAITING_MS : ANSWERED_MS) : Number.POSITIVE_INFINITY;
  });
  const isApproved = conditions.some(({ type }) => type === 'Approved');
  return Math.min(...deadlines, isApproved && certificate !== '' ? endOf(certificate) : Number.POSITIVE_INFINITY);
}
