import { fieldsOf, type Refusal } from './request-head.ts';
import type { ResponseHead } from './upstream-types.ts';

/** The Status, as kube-apiserver words it, of a request that never reached the API. */
export function localAnswer(refusal: Refusal): { head: ResponseHead; body: Buffer } {
  const { status, reason, message, details, retryAfterSeconds, plainText } = refusal;
  const outcome = { status: 'Failure', message, reason, ...(details ? { details: {} } : {}), code: status };
  const failure = { kind: 'Status', apiVersion: 'v1', metadata: {}, ...outcome };
  const body = Buffer.from(plainText ? `${message}\n` : JSON.stringify(failure));
  const type = plainText ? 'text/plain; charset=utf-8' : 'application/json';
  const fields = fieldsOf(['content-type', type, 'content-length', String(body.length)]);
  if (retryAfterSeconds !== undefined) fields.push({ name: 'retry-after', value: String(retryAfterSeconds) });
  return { head: { status, fields }, body };
}
