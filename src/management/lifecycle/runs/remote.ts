/** The call by which `system` hands a run of the Cluster controller to the cluster's own ControlLoops object. */

import type { Bindings } from '../../../protocol/bindings.ts';
import { CircuitBreaker } from '../../../protocol/circuit-breaker.ts';
import { traitsOf } from '../../../protocol/cluster-traits.ts';
import type { Location } from '../../../protocol/groups/placement.ts';
import { logPlatformError, repeatIfRetryable } from '../../../protocol/platform-errors.ts';
import { type LoopsInstance, loopsName, loopsObject } from '../../../protocol/services/loops-object.ts';
import { within } from '../../../protocol/within.ts';
import { jsonBytes } from '../../../util/json-bytes.ts';
import type { RunResult } from '../../operations.ts';
import type { RunTarget } from './target.ts';

/** JSON has no Infinity. */
type SentResult = { dueAt: number | null; failed?: boolean; error?: string };

/** For the response's headers, which do not wait for the run. */
const TIMEOUT_MS = 5_000;
const breaker = new CircuitBreaker(60_000);

/** The cluster's first object, or else a stand-in in one of its locations. That of the first object comes last. */
async function firstReachable(
  env: Bindings,
  { uid, locations, hasMoved }: RunTarget,
  url: string,
): Promise<Response | undefined> {
  const post = (instance: LoopsInstance, location: Location | undefined): Promise<Response | undefined> =>
    within(
      TIMEOUT_MS,
      repeatIfRetryable(async () => loopsObject(env, uid, instance, location)?.fetch(url, { method: 'POST' })),
    );
  const [first, ...others] = new Set(locations);
  const hint = traitsOf(uid).inDirectory ? first : undefined;
  for (const instance of [(hasMoved && first) || (0 as const), ...others]) {
    try {
      return await breaker.call(loopsName(uid, instance), () => post(instance, instance || hint));
    } catch (error) {
      logPlatformError('starting a run of the Cluster controller', error);
    }
  }
  return post(first ?? 0, first);
}

/** Undefined if there is no such object, or it has an earlier release that leaves this cluster to `system`. */
export async function runRemotely(env: Bindings, target: RunTarget, stopOnly: boolean): Promise<RunResult | undefined> {
  const { name, isApart } = target;
  // An earlier release serves the first path, and takes the second for a notification.
  const path = isApart ? 'reconcile' : 'own/reconcile';
  const url = `http://loops/${path}?${new URLSearchParams({ name, ...(stopOnly && { stop: '1' }) })}`;
  const response = await firstReachable(env, target, url);
  if (response === undefined) return undefined;
  if (response.status === 202 && !isApart) return undefined;
  if (response.status !== 200) throw new Error(`the ControlLoops object responded with ${response.status}`);
  const { dueAt, error, ...result } = await response.json<SentResult>();
  if (error !== undefined) throw new Error(error);
  return { ...result, dueAt: dueAt ?? Infinity };
}

/** The headers leave at once, because Cloudflare lets only six of the caller's connections wait for theirs. */
export function runResponse(run: Promise<RunResult>): Response {
  const sent = run.catch((error: unknown): SentResult => ({ dueAt: null, failed: true, error: String(error) }));
  const body = new ReadableStream({
    async pull(controller) {
      controller.enqueue(jsonBytes(await sent));
      controller.close();
    },
  });
  return new Response(body, { headers: { 'content-type': 'application/json' } });
}
