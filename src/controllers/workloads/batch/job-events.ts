import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import { isRejection } from '../../runtime/api-error.ts';
import type { ControllerClient } from '../../runtime/client.ts';
import { inform, warn } from '../../runtime/events.ts';
import { failing, type Rejected, reportError, tryWrite } from '../../runtime/write.ts';

/** An event that a decision calls for. */
export interface JobEvent {
  type: 'Normal' | 'Warning';
  reason: string;
  message: string;
}

export async function recordAll(
  cluster: ControllerClient,
  subject: KubeObject,
  component: string,
  events: readonly JobEvent[],
): Promise<void> {
  for (const { type, ...event } of events)
    await (type === 'Normal' ? inform : warn)(cluster, subject, { component, ...event });
}

/** Has the item retried if any write failed, and reports the first rejection. A lost race gets no event. */
export async function reportFailures<T>(
  cluster: ControllerClient,
  subject: KubeObject,
  component: string,
  failures: readonly Rejected<T>[],
  describe: (cause: string, item: T) => [reason: string, message: string],
): Promise<void> {
  const first = failures.find(({ error }) => isRejection(error)) ?? failures[0];
  if (first === undefined) return;
  const [reason, message] = describe(first.error.message, first.item);
  await reportError(cluster, subject, () => ({ component, reason, message }), first.error);
}

/** Returns whether the status is stored. After a timeout it may be, and the next run finds out. */
export function storeStatus(
  cluster: ControllerClient,
  resource: Resource,
  subject: KubeObject,
  component: string,
  status: JsonObject,
): Promise<boolean> {
  const describe = failing(component, 'FailedUpdate', 'Error updating status');
  return tryWrite(cluster, subject, describe, () => cluster.updateStatus(resource, subject, status));
}
