import { createHash } from 'node:crypto';
import { int } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { formatTime } from '../../machinery/api/time.ts';
import { logLimited } from '../../protocol/platform-errors.ts';
import { trimRight } from '../../util/go-strings.ts';
import { ApiError, failedAs, isRejection } from './api-error.ts';
import { type ControllerClient, core } from './client.ts';
import { pathOf } from './connection.ts';

const events = core('events');
/** Leaves room for the suffix in a name of 253 characters. */
const MAX_PREFIX = 236;

export interface EventText {
  component: string;
  reason: string;
  message: string;
  /** For a component that upstream reports through events.k8s.io. */
  action?: string;
  /** It describes a state, so finding that state again is not counted and writes nothing. */
  once?: boolean;
  annotations?: Record<string, string>;
  /** The part of the object that it is about. */
  fieldPath?: string | undefined;
}

/** Rejections of pods from one template differ only in the random end of the name. */
const withoutGeneratedNames = (message: string): string => message.replace(/-[a-z0-9]{5}" (is |already )/, '" $1');

export async function warn(cluster: ControllerClient, subject: KubeObject, event: EventText): Promise<void> {
  await record(cluster, subject, 'Warning', event);
}

export async function inform(cluster: ControllerClient, subject: KubeObject, event: EventText): Promise<void> {
  await record(cluster, subject, 'Normal', event);
}

/** Records a failure, and has the item retried with backoff. The caller may continue with its other writes. */
export async function backOff(cluster: ControllerClient, subject: KubeObject, event: EventText): Promise<'failed'> {
  await warn(cluster, subject, event);
  return cluster.fail();
}

/**
 * Records an event or counts it again, in the background. Its name follows from its content, since nothing is kept in
 * memory between runs. An event that cannot be written is dropped.
 */
async function record(
  cluster: ControllerClient,
  subject: KubeObject,
  type: 'Normal' | 'Warning',
  { component, reason, message, action, once, annotations, fieldPath }: EventText,
): Promise<void> {
  const { apiVersion, kind, metadata } = subject;
  const { name = '', uid, resourceVersion } = metadata;
  const run = cluster.connection.run;
  // Upstream does not filter events.k8s.io, and a state is not reported again.
  if (!action && !once && !run.eventFilter.admits(`${component} ${uid} ${type}`, cluster.now)) return;
  const namespace = metadata.namespace || 'default';
  const prefix = /^[a-z0-9.-]+$/.test(name) ? trimRight(name.slice(0, MAX_PREFIX), '.-') : 'event';
  const own = `${prefix}.${createHash('sha256')
    .update(`${uid} ${reason} ${withoutGeneratedNames(message)}`)
    .digest('hex')
    .slice(0, 16)}`;
  const lastTimestamp = formatTime(cluster.connection.now());
  const eventTime = cluster.connection.now().toISOString().replace('Z', '000Z');
  const create = (): Promise<unknown> =>
    cluster.api.write('POST', pathOf(events, namespace), {
      apiVersion: 'v1',
      kind: 'Event',
      metadata: { name: own, ...(annotations && { annotations }) },
      involvedObject: { apiVersion, kind, namespace: metadata.namespace, name, uid, resourceVersion, fieldPath },
      type,
      reason,
      message,
      source: { component },
      reportingComponent: component,
      ...(action && { action, eventTime, reportingInstance: component }),
      firstTimestamp: lastTimestamp,
      lastTimestamp,
      count: 1,
    });
  const countAgain = async (): Promise<void> => {
    const known = once ? undefined : await cluster.get(events, namespace, own);
    if (known !== undefined) await cluster.patch(events, known, { count: int(known.count) + 1, lastTimestamp });
  };
  await run.record(`${namespace}/${own}`, async () => {
    try {
      await create().catch((error: unknown) => (failedAs(error, 'exists') ? countAgain() : Promise.reject(error)));
    } catch (error) {
      if (!(error instanceof ApiError) || (isRejection(error) && error.isTransient))
        logLimited('control loop', `dropped an event: ${error}`);
    }
  });
}
