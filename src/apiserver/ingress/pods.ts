/** Whether an endpoint leads to its pod. Slices can be outdated or written by hand, and nodes reuse addresses. */
import { at, int, objects, text } from '../../machinery/api/fields.ts';
import type { KubeObject } from '../../machinery/api/object.ts';
import { decodeStored } from '../../machinery/codec/stored.ts';
import type { Revision } from '../../protocol/storage/keyspace.ts';
import { namedAs } from '../admission/lookup.ts';
import { isDeleting, isSandboxGone } from '../resources/controlled.ts';
import type { RecordReader } from './route-records.ts';
import { absoluteName, byNamespace, type Endpoint, relativeName } from './services.ts';

const PODS = '/registry/pods/';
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

export interface Pods {
  namespace: string;
  /** Those that the endpoints name, by `relativeName`. */
  pods: Map<string, PodSummary>;
  /** For each namespace that they are in, a revision at which they were current. */
  podsReadAt: Map<string, Revision>;
}

/** The pods that have not changed. Undefined if no pod of their namespaces has. */
export async function unchangedPods(reader: RecordReader, known: Pods): Promise<Pods | undefined> {
  const [revisions, changed] = [new Map<string, Revision>(), new Set<string>()];
  const podsReadAt = new Map<string, Revision>();
  const check = async ([namespace, readAt]: [string, Revision]): Promise<void> => {
    const prefix = `${PODS}${namespace}/`;
    const { revision, version } = await reader.scan(
      { prefix, keysOnly: true },
      ({ key, modRevision }) =>
        revisions.set(relativeName(known.namespace, namespace, key.slice(prefix.length)), modRevision),
      readAt,
    );
    podsReadAt.set(namespace, revision);
    if (version !== undefined) changed.add(namespace);
  };
  await Promise.all([...known.podsReadAt].map(check));
  if (changed.size === 0) return undefined;
  const isSame = ([name, { revision }]: [string, PodSummary]): boolean =>
    !changed.has(absoluteName(known.namespace, name).namespace) || revisions.get(name) === revision;
  return { namespace: known.namespace, pods: new Map([...known.pods].filter(isSame)), podsReadAt };
}

/** Reads only the pods that are not among `unchanged`. */
export async function readPods(
  reader: RecordReader,
  home: string,
  names: ReadonlySet<string>,
  unchanged?: Pods,
): Promise<Pods> {
  const pods = new Map([...(unchanged?.pods ?? [])].filter(([name]) => names.has(name)));
  const used = byNamespace(home, names);
  const podsReadAt = new Map([...(unchanged?.podsReadAt ?? [])].filter(([namespace]) => used.has(namespace)));
  const read = async ([namespace, values]: [string, string[]]): Promise<void> => {
    const { revision } = await reader.scan({ prefix: `${PODS}${namespace}/`, selector: namedAs(values) }, (record) => {
      const pod = decodeStored(record);
      pods.set(relativeName(home, namespace, pod.metadata.name!), summarizePod(pod, record.modRevision));
    });
    podsReadAt.set(namespace, Math.min(revision, podsReadAt.get(namespace) ?? Infinity));
  };
  await Promise.all(
    [
      ...byNamespace(
        home,
        [...names].filter((name) => !pods.has(name)),
      ),
    ].map(read),
  );
  return { namespace: home, pods, podsReadAt };
}
