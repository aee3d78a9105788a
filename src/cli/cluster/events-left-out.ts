/** What the commands say about `status.eventsLeftOut`. */
import type { ClusterObject } from '../../apiserver/tenants/cluster-resource.ts';
import { say } from '../shared/output.ts';

export const eventsLeftOut = ({ status }: ClusterObject): string | undefined =>
  status?.eventsLeftOut && `left out at ${status.eventsLeftOut.time}, because ${status.eventsLeftOut.reason}`;

/** Says nothing of a loss that `before` already shows. */
export function warnOfEvents(cluster: ClusterObject, before?: ClusterObject): void {
  const loss = eventsLeftOut(cluster);
  if (loss !== undefined && loss !== (before && eventsLeftOut(before)))
    say(`Warning: events of cluster ${cluster.metadata.name} were ${loss}.`);
}
