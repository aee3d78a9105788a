import { internalError, tooManyRequests } from '../../machinery/status/status.ts';
import type { Batch, Keyspace, ProposeResult } from '../../protocol/storage/keyspace.ts';
import { charge } from '../admission/chain.ts';
import type { Attributes, Charge } from '../context/context.ts';

/** Milliseconds for which a write tries to be charged while others are. */
const DEADLINE_MS = 10_000;
const TIMED_OUT = 'resource quota evaluation timed out';

/**
 * Commits a batch with what the write costs (quota). Where others were charged meanwhile only the charge is decided
 * again, not the write. `attributes` undefined: a write of the server's own, which costs nothing.
 */
export async function proposeCharged(
  attributes: Attributes | undefined,
  keyspace: Attributes['ctx']['keyspace'],
  batch: Batch,
): Promise<ProposeResult> {
  if (attributes === undefined) return keyspace.propose(batch);
  const deadline = Date.now() + DEADLINE_MS;
  for (let contended = false; ; contended = true) {
    const outcome = await charge(attributes.ctx.plugins, attributes, contended, (charges) =>
      charges.length === 0 ? keyspace.propose(batch) : proposeWith(charges, keyspace, batch),
    );
    if (outcome !== undefined && !isOfCharge(outcome, batch)) return outcome;
    if (Date.now() <= deadline) continue;
    // Upstream responds with 500 for a ResourceQuota, which charges only namespaced objects.
    throw attributes.resource.namespaced
      ? internalError(TIMED_OUT)
      : tooManyRequests(`${TIMED_OUT}, please try again`, 1);
  }
}

async function proposeWith(charges: Charge[], keyspace: Keyspace, batch: Batch): Promise<ProposeResult> {
  let result: ProposeResult | undefined;
  try {
    result = await keyspace.propose({
      conditions: [...batch.conditions, ...charges.flatMap(({ conditions }) => conditions)],
      operations: [...batch.operations, ...charges.flatMap(({ operations }) => operations)],
    });
    return result;
  } finally {
    if (!result?.ok) await Promise.all(charges.map(({ release }) => release?.()));
  }
}

/** Whether what failed is a condition of the charge. */
const isOfCharge = (result: ProposeResult, { conditions }: Batch): boolean =>
  'failed' in result && !conditions.includes(result.failed);

/** Asks what a write would cost, for a dry run. Throws 403 where that is too much. */
export async function assessCharge(attributes: Attributes): Promise<void> {
  await charge(attributes.ctx.plugins, attributes, false, async () => undefined);
}
