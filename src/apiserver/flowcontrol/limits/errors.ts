import { forbidden, type StatusError, tooManyRequests } from '../../../machinery/status/status.ts';
import { formatBytes, limitCause } from '../../tenants/limits.ts';

const NO_SUBJECT = { group: '', name: '' };

export const storageExceeded = (limit: number): StatusError =>
  forbidden(
    NO_SUBJECT,
    '',
    `the cluster has reached its storage limit of ${formatBytes(limit)} (spec.limits.storage): delete objects and wait for compaction, or have the operator raise the limit`,
    limitCause('storage'),
  );

export const policySizeExceeded = (limit: number): StatusError =>
  forbidden(
    NO_SUBJECT,
    '',
    `the cluster's compiled policy would exceed its limit of ${formatBytes(limit)} (spec.limits.policySize): delete CRDs, RBAC objects or admission policies, or have the operator raise the limit`,
    limitCause('policySize'),
  );

export const rateExceeded = (limit: number): StatusError =>
  tooManyRequests(
    `the cluster has exceeded its limit of ${limit} requests per second (spec.limits.requestsPerSecond)`,
    1,
    limitCause('requestsPerSecond'),
  );

export const watchesExceeded = (limit: number): StatusError =>
  tooManyRequests(
    `the cluster has reached its limit of ${limit} open watches (spec.limits.watches)`,
    1,
    limitCause('watches'),
  );

export const shareExceeded = (of: string): StatusError =>
  tooManyRequests(`the cluster has used its share of this server's ${of}, please try again later`, 1);
