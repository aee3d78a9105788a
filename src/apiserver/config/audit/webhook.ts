import * as v from 'valibot';
import { connectionSchema } from '../../outbound/connection.ts';
import { positive } from '../fields/numbers.ts';
import { backendFields } from './backend.ts';

const milliseconds = v.pipe(v.number(), v.minValue(0));

/**
 * The webhook that audit events go to. Upstream lets a batch wait 30 s and waits 10 s before the second try; a Worker may
 * work for 30 s altogether once it has answered, so both are shorter here.
 */
export const auditWebhookSchema = v.object({
  ...backendFields,
  connection: connectionSchema,
  bufferSize: v.optional(positive, 10_000),
  maxSize: v.optional(positive, 400),
  maxWaitMilliseconds: v.optional(milliseconds, 2_000),
  initialBackoffMilliseconds: v.optional(milliseconds, 1_000),
});

export type AuditWebhook = v.InferOutput<typeof auditWebhookSchema>;
