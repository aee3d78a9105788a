import { createHash } from 'node:crypto';
import { int } from '../../src/api/fields.ts';
import type { KubeObject } from '../../src/api/object.ts';
import { formatTime } from '../../src/api/time.ts';
import { trimRight } from '../../src/util/go-strings.ts';
import { type Cluster, core } from './cluster.ts';
import { ApiError, isConflict, pathOf } from './connection.ts';
import type { Again } from './outcome.ts';

const events = core('events');
/** Leaves room for the suffix in a name of 253 characters. */
const MAX_PREFIX = 236;
/** The count to assume where the event could not be stored. */
const UNCOUNTED = 7;
const FIRST_BACKOFF_MS = 250;
const MAX_BACKOFF_MS = 1_000_000;

export interface EventText {
  component: string;
  reason: string;
  message: string;
  /** For a component that upstream reports through events.k8s.io. */
  action?: string;
  /** It describes a state, so finding that state again is not counted and writes nothing. */
  once?: boolean;
}

/** Rejections of pods from one template differ only in the random end of the name. */
const withoutGeneratedNames = (message: string): string => message.replace(/-[a-z0-9]{5}" (is |already )/, '" $1');

export async function warn(cluster: Cluster, subject: KubeObject, event: EventText): Promise<void> {
  await record(cluster, subject, 'Warning', event);
}

export async function inform(cluster: Cluster, subject: KubeObject, event: EventText): Promise<void> {
  await record(cluster, subject, 'Normal', event);
}

/**
 * Records a failure, and returns when to try again. The delay doubles with the event's count, so it survives hibernation.
 * Another message starts a new count.
 */
export async function backOff(cluster: Cluster, subject: KubeObject, event: EventText): Promise<Again> {
  const count = await record(cluster, subject, 'Warning', event);
  return { again: Math.min(FIRST_BACKOFF_MS * 2 ** (count ?? UNCOUNTED), MAX_BACKOFF_MS) };
}

/**
 * Records an event or counts it again, and returns the count. Its name follows from its content, since nothing is kept in
 * memory between runs. An event that the API rejects, as in a terminating namespace, is dropped.
 */
async function record(
  cluster: Cluster,
  subject: KubeObject,
  type: 'Normal' | 'Warning',
  { component, reason, message, action, once }: EventText,
): Promise<number | undefined> {
  const { apiVersion, kind, metadata } = subject;
  const { name = '', uid, resourceVersion } = metadata;
  const namespace = metadata.namespace || 'default';
  const prefix = /^[a-z0-9.-]+$/.test(name) ? trimRight(name.slice(0, MAX_PREFIX), '.-') : 'event';
  const own = `${prefix}.${createHash('sha256')
    .update(`${uid} ${reason} ${withoutGeneratedNames(message)}`)
    .digest('hex')
    .slice(0, 16)}`;
  const lastTimestamp = formatTime(cluster.connection.now());
  const eventTime = cluster.connection.now().toISOString().replace('Z', '000Z');
  const create = (): Promise<unknown> =>
    cluster.api.create(pathOf(events, namespace), {
      apiVersion: 'v1',
      kind: 'Event',
      metadata: { name: own },
      involvedObject: { apiVersion, kind, namespace: metadata.namespace, name, uid, resourceVersion },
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
  try {
    const known = await create().then(
      () => undefined,
      (error: unknown) => (isConflict(error) ? cluster.get(events, namespace, own) : Promise.reject(error)),
    );
    const count = int(known?.count) + 1;
    if (known !== undefined && !once) await cluster.patch(events, known, { count, lastTimestamp });
    return count;
  } catch (error) {
    if (!(error instanceof ApiError) || error.code >= 500) throw error;
    return undefined;
  }
}
