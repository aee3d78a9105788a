import { createHash } from 'node:crypto';
import { int } from '../../src/api/fields.ts';
import type { KubeObject } from '../../src/api/object.ts';
import { formatTime } from '../../src/api/time.ts';
import { type Cluster, core } from './cluster.ts';
import { ApiError, pathOf } from './connection.ts';

const events = core('events');
/** Leaves room for the suffix in a name of 253 characters. */
const MAX_PREFIX = 236;

export interface Warning {
  component: string;
  reason: string;
  message: string;
}

/**
 * Records a Warning event, or counts it again. Its name follows from its content, since nothing is kept in memory between
 * runs. An event that the API rejects, as in a terminating namespace, is dropped.
 */
export async function warn(
  cluster: Cluster,
  subject: KubeObject,
  { component, reason, message }: Warning,
): Promise<void> {
  const { apiVersion, kind, metadata } = subject;
  const { name = '', uid, resourceVersion } = metadata;
  const namespace = metadata.namespace || 'default';
  const prefix = /^[a-z0-9.-]+$/.test(name) ? name.slice(0, MAX_PREFIX).replace(/[.-]+$/, '') : 'event';
  const own = `${prefix}.${createHash('sha256').update(`${uid} ${reason} ${message}`).digest('hex').slice(0, 16)}`;
  const lastTimestamp = formatTime(cluster.connection.now());
  try {
    const known = await cluster.get(events, namespace, own);
    if (known !== undefined) return await cluster.patch(events, known, { count: int(known.count) + 1, lastTimestamp });
    await cluster.api.create(pathOf(events, namespace), {
      apiVersion: 'v1',
      kind: 'Event',
      metadata: { name: own },
      involvedObject: { apiVersion, kind, namespace: metadata.namespace, name, uid, resourceVersion },
      type: 'Warning',
      reason,
      message,
      source: { component },
      reportingComponent: component,
      firstTimestamp: lastTimestamp,
      lastTimestamp,
      count: 1,
    });
  } catch (error) {
    if (!(error instanceof ApiError) || error.code >= 500) throw error;
  }
}
