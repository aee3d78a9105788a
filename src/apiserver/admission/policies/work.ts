/**
 * One work meter for all policies and match conditions of a request. Upstream's cost budgets apply to each binding and
 * param separately, so they do not bound a request.
 */

import { withGates } from '../../../machinery/api/features.ts';
import { MAX_STEPS, metered, newMeter, WorkExceeded, type WorkMeter } from '../../../util/work-meter.ts';
import type { Attributes, RequestContext } from '../../context/context.ts';
import { refusal } from '../chain.ts';

/** Added for each further object, so that deleting a large collection is not refused for its size. */
const STEPS_PER_OBJECT = 200_000;

/** What it takes to set up one evaluation of a policy or of a webhook's conditions. */
export const INVOCATION_STEPS = 3000;

const meters = new WeakMap<RequestContext, { meter: WorkMeter; seen: WeakSet<Attributes> }>();

function meterOf(attributes: Attributes): WorkMeter {
  const { meter, seen } = meters.get(attributes.ctx) ?? { meter: newMeter(), seen: new WeakSet<Attributes>() };
  if (!seen.has(attributes)) {
    seen.add(attributes);
    meters.set(attributes.ctx, { meter, seen });
    meter.steps = Math.min(MAX_STEPS, meter.steps + STEPS_PER_OBJECT);
  }
  return meter;
}

/**
 * Runs work of one policy or webhook; `failed` applies its failure policy if that exceeds a limit. Once the meter is empty
 * the request is refused with 403, since otherwise one expensive policy would switch off those after it.
 */
export function admissionWork<T>(attributes: Attributes, work: () => T, failed: (message: string) => T): T {
  const meter = meterOf(attributes);
  if (meter.steps < 0) {
    const why = `work limit exceeded: admission policies and match conditions took more than ${MAX_STEPS} steps`;
    throw refusal(attributes, why);
  }
  try {
    return withGates(attributes.ctx.config, () => metered(meter, work));
  } catch (error) {
    if (!(error instanceof WorkExceeded)) throw error;
    return failed(error.message);
  }
}
