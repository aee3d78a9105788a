import type { JsonObject, KubeObject } from '../../../machinery/api/object.ts';
import type { Resource } from '../../../machinery/api/resource.ts';
import type { Cluster } from '../../cluster.ts';
import { inform, warn } from '../../events.ts';
import { attemptAll, type Rejected } from '../../write.ts';
import { isNamespaceTerminating, isRejection } from '../rejection.ts';

/** An event that a decision calls for. */
export interface JobEvent {
  type: 'Normal' | 'Warning';
  reason: string;
  message: string;
}

export async function recordAll(
  cluster: Cluster,
  subject: KubeObject,
  component: string,
  events: readonly JobEvent[],
): Promise<void> {
  for (const { type, ...event } of events)
    await (type === 'Normal' ? inform : warn)(cluster, subject, { component, ...event });
}

/** Has the item retried if any write failed, and reports the first rejection. A lost race gets no event. */
export async function reportFailures<T>(
  cluster: Cluster,
  subject: KubeObject,
  component: string,
  failures: readonly Rejected<T>[],
  describe: (cause: string, item: T) => [reason: string, message: string],
): Promise<void> {
  const retried = failures.filter(({ error }) => !isNamespaceTerminating(error));
  if (retried.length > 0) cluster.fail();
  const rejected = retried.find(({ error }) => isRejection(error));
  if (rejected === undefined) return;
  const [reason, message] = describe(rejected.error.message, rejected.item);
  await warn(cluster, subject, { component, reason, message });
}

/** Returns whether the status is stored. After a timeout it may be, and the next run finds out. */
export async function storeStatus(
  cluster: Cluster,
  resource: Resource,
  subject: KubeObject,
  component: string,
  status: JsonObject,
): Promise<boolean> {
  const failures = await attemptAll([subject], () => cluster.updateStatus(resource, subject, status));
  await reportFailures(cluster, subject, component, failures, (cause) => [
    'FailedUpdate',
    `Error updating status: ${cause}`,
  ]);
  return failures.length === 0;
}
