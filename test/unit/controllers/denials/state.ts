/** A cluster's objects, without what differs between two correct runs. */
import { decodeStored } from '../../../../src/machinery/codec/stored.ts';
import type { Cluster } from '../support.ts';

/** Counters of writes, and what is random or derived from a uid. */
const VARYING = /^(managedFields|resourceVersion|generation|observedGeneration|containerID|certificate|clusterIPs?)$/;
const IGNORED = /^\/registry\/(events|quotas-in-force)\//;
const UID = /[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}/g;
const TIME = /\d{4}-\d\d-\d\dT[\d:.]+Z/g;
/** It follows from the cluster's uid. */
const INGRESS_HASH = /-\w{12}(?=-default\.)/g;
const GENERATED = /-[b-df-hj-np-tv-xz24-9]{5}"/g;

function normalize(key: string, value: unknown): unknown {
  if (VARYING.test(key)) return typeof value;
  // As upstream, an autoscaler without metrics keeps the number that it last stored.
  if (key === 'desiredReplicas') return undefined;
  // A rollout whose status was never stored leaves the previous ReplicaSet's name in this message.
  if (key === 'message' && String(value).endsWith('has successfully progressed.')) return 'progressed';
  if (key !== 'conditions' && key !== 'taints') return value;
  return Array.isArray(value) ? value.map((one) => JSON.stringify(one, normalize).replace(TIME, 'TIME')).sort() : value;
}

/** The objects that were written after a revision, but for events. */
export async function stateSince(cluster: Cluster, revision: number): Promise<unknown[]> {
  const request = { prefix: '/registry/', limit: 0, consistency: { type: 'linearizable' } } as const;
  const records = (await cluster.keyspace.list(request)).records.filter(({ key }) => !IGNORED.test(key));
  const written = records
    .filter(({ modRevision }) => modRevision > revision)
    .map(decodeStored)
    .map((object) => JSON.stringify(object.kind === 'IPAddress' ? object.spec : object, normalize))
    .map((text) => text.replace(UID, 'UID').replace(TIME, 'TIME').replace(GENERATED, '-"').replace(INGRESS_HASH, ''));
  return [{ objects: records.length }, ...written.sort().map((text) => JSON.parse(text))];
}
