import * as v from 'valibot';
import { positive } from '../fields/numbers.ts';

export const AUDIT_MODES = ['batch', 'blocking', 'blocking-strict'] as const;
export const AUDIT_FORMATS = ['json', 'legacy'] as const;

/** Settings of both the log and the webhook. */
export const backendFields = {
  /** Absent: `batch`. */
  mode: v.exactOptional(v.picklist(AUDIT_MODES)),
  truncate: v.exactOptional(
    v.pipe(
      v.object({ maxEventBytes: v.optional(positive, 102_400), maxBatchBytes: v.optional(positive, 10_485_760) }),
      v.check((sizes) => sizes.maxEventBytes <= sizes.maxBatchBytes, 'the event size must not exceed the batch size'),
    ),
  ),
};

export const auditLogSchema = v.object({
  ...backendFields,
  format: v.optional(v.picklist(AUDIT_FORMATS), 'json'),
  bufferSize: v.exactOptional(positive),
  maxSize: v.exactOptional(positive),
  maxWaitMilliseconds: v.exactOptional(v.pipe(v.number(), v.minValue(0))),
});

export type AuditLogOptions = v.InferOutput<typeof auditLogSchema>;
