import { Writer } from '../protocol/bytes.ts';
import { decodeAnswer } from '../protocol/messages.ts';
import type { Route } from './route.ts';

const TIMEOUT_MS = 5_000;

/**
 * Has each replica delete some of its compacted history and its log up to `index`. Returns those that have rows left or do
 * not respond.
 */
export async function sweepReplicas(route: Route, ids: readonly number[], index: number): Promise<number[]> {
  const body = new Writer(8).f64(index).finish();
  const calls = await Promise.allSettled(
    ids.map(async (id) => {
      const { status, payload } = decodeAnswer(await route.link(id).call('sweep', body, TIMEOUT_MS));
      return status === 'ok' && payload[0] === 1;
    }),
  );
  return calls.flatMap((call, at) => (call.status === 'fulfilled' && call.value ? [] : ids[at]!));
}
