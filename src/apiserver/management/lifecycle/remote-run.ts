/** The call by which `system` hands a run of the Cluster controller to the cluster's own ControlLoops object. */
import type { Bindings } from '../../../protocol/bindings.ts';
import { loopsObject } from '../../../protocol/loops-object.ts';
import { repeatIfRetryable } from '../../../protocol/platform-errors.ts';
import type { RunResult } from '../operations.ts';
import type { RunTarget } from './run-target.ts';

/** JSON has no Infinity. */
type SentResult = { dueAt: number | null; failed?: boolean; error?: string };

/** Undefined if there is no such object, or it has an earlier release that leaves this cluster to `system`. */
export async function runRemotely(env: Bindings, target: RunTarget, stopOnly: boolean): Promise<RunResult | undefined> {
  const { name, uid, location, isApart } = target;
  // An earlier release serves the first path, and takes the second for a notification.
  const path = isApart ? 'reconcile' : 'own/reconcile';
  const url = `http://loops/${path}?${new URLSearchParams({ name, ...(stopOnly && { stop: '1' }) })}`;
  const response = await repeatIfRetryable(async () => loopsObject(env, uid, location)?.fetch(url, { method: 'POST' }));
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
      controller.enqueue(new TextEncoder().encode(JSON.stringify(await sent)));
      controller.close();
    },
  });
  return new Response(body, { headers: { 'content-type': 'application/json' } });
}
