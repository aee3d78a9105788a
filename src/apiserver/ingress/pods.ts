/** Whether an endpoint leads to its pod. Slices can be outdated or written by hand, and nodes reuse addresses. */
import { at, int, objects, text } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import type { Revision } from '../../protocol/storage/keyspace.ts';
import { isDeleting, isSandboxGone } from '../resources/controlled.ts';
import type { Endpoint } from './services.ts';

/** Bounds what is kept of a pod. Later ports get no requests. */
const MAX_HOST_PORTS = 256;

export interface PodSummary {
  revision: Revision;
  uid: string | undefined;
  node: string;
  /** Empty once the node may have given them to another pod. */
  addresses: string[];
  /** For a pod on the host network, the ports that it declares. The others belong to its node and to other pods. */
  hostPorts: number[] | undefined;
}

function declaredPorts(pod: KubeObject): number[] {
  const sidecars = objects(at(pod, 'spec', 'initContainers')).filter(({ restartPolicy }) => restartPolicy === 'Always');
  return [...objects(at(pod, 'spec', 'containers')), ...sidecars]
    .flatMap(({ ports }) => objects(ports))
    .filter(({ protocol = 'TCP' }) => protocol === 'TCP')
    .map(({ containerPort }) => int(containerPort));
}

export const summarizePod = (pod: KubeObject, revision: Revision): PodSummary => ({
  revision,
  uid: pod.metadata.uid,
  node: text(at(pod, 'spec', 'nodeName')),
  addresses:
    isDeleting(pod) || isSandboxGone(pod) ? [] : objects(at(pod, 'status', 'podIPs')).map(({ ip }) => text(ip)),
  hostPorts: at(pod, 'spec', 'hostNetwork') === true ? declaredPorts(pod).slice(0, MAX_HOST_PORTS) : undefined,
});

/** Undefined unless the pod that the endpoint names has its address now. */
export function podOf(pods: ReadonlyMap<string, PodSummary>, { pod, uid, address }: Endpoint): PodSummary | undefined {
  const found = pods.get(pod);
  return found?.addresses.includes(address) && (uid ?? found.uid) === found.uid ? found : undefined;
}
