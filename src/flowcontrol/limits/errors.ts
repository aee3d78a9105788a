import { formatQuantity } from '../../api/quantity.ts';
import type { Limits } from '../../config/restrictions.ts';
import { forbidden, type StatusCause, type StatusError, tooManyRequests } from '../../status/status.ts';

const NO_SUBJECT = { group: '', name: '' };
const size = (bytes: number): string => formatQuantity({ unscaled: BigInt(bytes), exponent: 0, format: 'BinarySI' });
const cause = (name: keyof Limits): StatusCause[] => [{ reason: 'ClusterLimitExceeded', field: `spec.limits.${name}` }];

export const storageExceeded = (limit: number): StatusError =>
  forbidden(
    NO_SUBJECT,
    '',
    `the cluster has reached its storage limit of ${size(limit)} (spec.limits.storage): delete objects and wait for compaction, or have the operator raise the limit`,
    cause('storage'),
  );

export const policySizeExceeded = (limit: number): StatusError =>
  forbidden(
    NO_SUBJECT,
    '',
    `the cluster's compiled policy would exceed its limit of ${size(limit)} (spec.limits.policySize): delete CRDs, RBAC objects or admission policies, or have the operator raise the limit`,
    cause('policySize'),
  );

export const rateExceeded = (limit: number): StatusError =>
  tooManyRequests(
    `the cluster has exceeded its limit of ${limit} requests per second (spec.limits.requestsPerSecond)`,
    1,
    cause('requestsPerSecond'),
  );

export const watchesExceeded = (limit: number): StatusError =>
  tooManyRequests(
    `the cluster has reached its limit of ${limit} open watches (spec.limits.watches)`,
    1,
    cause('watches'),
  );

export const shareExceeded = (of: string): StatusError =>
  tooManyRequests(`the cluster has used its share of this server's ${of}, please try again later`, 1);
