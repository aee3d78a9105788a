import type { KubeObject } from '../../machinery/api/object.ts';
import type { Cluster } from '../cluster.ts';
import { ApiError } from '../connection.ts';
import { backOff, type EventText } from '../events.ts';
import type { Outcome } from '../outcome.ts';

/** Statuses of a lost race or a busy server, which the queue retries soon. */
const TRANSIENT: readonly number[] = [404, 409, 429];

/** An error that repeating the request at once would not cure. */
export const isRejection = (error: unknown): error is ApiError =>
  error instanceof ApiError && !TRANSIENT.includes(error.code);

export const isNamespaceTerminating = ({ message }: Error): boolean =>
  message.includes('because it is being terminated');

/** Runs writes. If the API rejects one, as a quota or webhook may for good, it records an event and backs off. */
export async function unlessRejected(
  cluster: Cluster,
  subject: KubeObject,
  describe: (cause: string) => EventText,
  write: () => Promise<unknown>,
): Promise<Outcome> {
  try {
    await write();
    return 'done';
  } catch (error) {
    if (!isRejection(error)) throw error;
    if (isNamespaceTerminating(error)) return 'done';
    return backOff(cluster, subject, describe(error.message));
  }
}

/** Makes a write that the rest of the run does not depend on. Returns whether it succeeded; if not, the item is retried. */
export async function tryWrite(
  cluster: Cluster,
  subject: KubeObject,
  component: string,
  write: () => Promise<unknown>,
): Promise<boolean> {
  try {
    await write();
    return true;
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    if (isRejection(error))
      await backOff(cluster, subject, { component, reason: 'FailedSync', message: error.message });
    else cluster.fail();
    return false;
  }
}
