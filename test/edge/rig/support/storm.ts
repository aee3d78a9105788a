/** Clients that resume their watches as client-go does, all at once after a deploy. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { ClientWatch, WatchClient } from './watches.ts';

export type WatchOf = [collection: string, query: string];

const PODS_PER_NODE = 5;

/** What a joined node holds: five watches of the kubelet, four of kube-proxy, and three for each pod. */
export function watchesOfNode(node: number): WatchOf[] {
  const named = (collection: string, name: string): WatchOf => [collection, `fieldSelector=metadata.name%3D${name}`];
  const ofPod = (pod: number): WatchOf[] => {
    const namespace = `/api/v1/namespaces/team-${(node * PODS_PER_NODE + pod) % 100}`;
    return [
      named(`${namespace}/secrets`, `secret-${node}-${pod}`),
      named(`${namespace}/configmaps`, `config-${node}-${pod}`),
      named(`${namespace}/configmaps`, 'kube-root-ca.crt'),
    ];
  };
  return [
    ['/api/v1/pods', `fieldSelector=spec.nodeName%3Dnode-${node}`],
    named('/api/v1/nodes', `node-${node}`),
    ['/api/v1/services', 'fieldSelector=spec.clusterIP!%3DNone'],
    ['/apis/storage.k8s.io/v1/csidrivers', ''],
    ['/apis/node.k8s.io/v1/runtimeclasses', ''],
    named('/api/v1/nodes', `node-${node}`),
    ['/api/v1/services', 'labelSelector=!service.kubernetes.io/service-proxy-name'],
    ['/apis/discovery.k8s.io/v1/endpointslices', 'labelSelector=!service.kubernetes.io/headless'],
    ['/apis/networking.k8s.io/v1/servicecidrs', ''],
    ...Array.from({ length: PODS_PER_NODE }, (_, pod) => ofPod(pod)).flat(),
  ];
}

/** Opens all at once. Each repeats a 429 after its Retry-After, and throws at any other failure. */
export async function resumeAll(
  client: WatchClient,
  wanted: readonly WatchOf[],
  resourceVersion: string,
): Promise<{ watches: ClientWatch[]; rejections: number }> {
  let rejections = 0;
  const resume = async ([collection, query]: WatchOf): Promise<ClientWatch> => {
    for (;;) {
      const watch = await client.open(
        collection,
        `allowWatchBookmarks=true&resourceVersion=${resourceVersion}&${query}`,
      );
      if (watch.status === 200) return watch.read();
      watch.stream.resume();
      if (watch.status !== 429 || !(Number(watch.retryAfter) >= 1)) throw new Error(`a watch got ${watch.status}`);
      rejections++;
      await sleep(1_000 * Number(watch.retryAfter));
    }
  };
  return { watches: await Promise.all(wanted.map(resume)), rejections };
}
