import type { KubeObject } from '../../../../src/api/object.ts';
import type { Cluster } from '../../cluster.ts';
import { inform, warn } from '../../events.ts';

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
