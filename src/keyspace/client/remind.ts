import { OPERATIONS } from '../../protocol/wire/operations.ts';
import type { Route } from '../routing/route.ts';
import { RUNTIME } from '../shared/dependencies.ts';
import { ATTEMPT_MS, Calls } from './calls.ts';

/** Makes the leader call the cluster's controllers, or also its Telemetry object. It replaces both if either is lost. */
export async function remindLeader(route: Route, suspect: 'controllers' | 'telemetry'): Promise<void> {
  const calls = new Calls(route, RUNTIME);
  const request = suspect === 'telemetry';
  await calls.call({
    operation: OPERATIONS.remind,
    request,
    first: calls.leader(),
    attemptMs: ATTEMPT_MS,
    writes: false,
  });
}
