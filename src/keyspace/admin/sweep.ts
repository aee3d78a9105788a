import { call, OPERATIONS } from '../../protocol/wire/operations.ts';
import type { Route } from '../routing/route.ts';

const TIMEOUT_MS = 5_000;

/**
 * Has each replica delete some of its compacted history and its log up to `index`. Returns those that have rows left or do
 * not respond.
 */
export async function sweepReplicas(route: Route, ids: readonly number[], index: number): Promise<number[]> {
  const results = await Promise.allSettled(
    ids.map(async (id) => {
      const { status, result } = await call(route.link(id), OPERATIONS.sweep, index, TIMEOUT_MS);
      return status === 'ok' && result();
    }),
  );
  return results.flatMap((each, at) => (each.status === 'fulfilled' && each.value ? [] : ids[at]!));
}
