import type { KubeObject } from '../../../machinery/api/object.ts';
import type { Attributes } from '../../context/context.ts';
import type { AdmissionPolicies } from '../../policy/admission-policies.ts';
import { sameConfigurations } from '../../policy/admission-policies.ts';
import { isExempt } from '../matching/match.ts';
import { CallFailure, Denial, type Invocation } from './call.ts';

/** The webhook configurations that may ask for a request, in the order of their names. */
export function configurationsFor(
  attributes: Attributes,
  kind: keyof AdmissionPolicies['webhooks'],
): readonly KubeObject[] {
  const { policy } = attributes.ctx;
  if (isExempt(attributes)) return [];
  return policy.follow(`${kind} webhooks`, ({ admission }) => admission.webhooks[kind], sameConfigurations);
}

/** Does a call to a webhook and counts it in the metrics. */
export async function observed<T>(
  { webhook }: Invocation,
  { ctx, operation }: Attributes,
  type: 'admit' | 'validating',
  call: () => Promise<T>,
): Promise<T> {
  const started = Date.now();
  const { name } = webhook;
  const metrics = ctx.admissionMetrics.webhooks;
  const done = (code: number, rejected: boolean) => {
    const milliseconds = Date.now() - started;
    ctx.audit?.latency.took(type === 'admit' ? 'mutating-webhook' : 'validating-webhook', milliseconds);
    if (type === 'admit') ctx.observed.mutatingMs += milliseconds;
    else ctx.observed.validatingMs = Math.max(ctx.observed.validatingMs, milliseconds);
    metrics.called({ name, operation, type, code, rejected, seconds: milliseconds / 1000 });
  };
  try {
    const result = await call();
    done(200, false);
    return result;
  } catch (error) {
    const isFailure = error instanceof CallFailure;
    const code = isFailure ? error.code : error instanceof Denial ? error.status.code : 0;
    const rejected = !(isFailure && webhook.ignoresFailures);
    done(code, rejected);
    const errorType = isFailure
      ? 'calling_webhook_error'
      : error instanceof Denial
        ? 'no_error'
        : 'apiserver_internal_error';
    if (rejected) metrics.rejected({ name, operation, type, code, errorType });
    else metrics.failedOpen(name, type);
    throw error;
  }
}
