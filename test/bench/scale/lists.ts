/** The lists that the scale benchmark times. */
import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import type { Rig } from '../../edge/rig/rig.ts';
import { APPS, type Sizes, UID_PREFIX } from './cluster.ts';
import type { ListJob, ListResult } from './list-reader.ts';

export interface ListCase {
  name: string;
  path: string;
  accept?: string;
  /** Generated objects that the response must hold. */
  items: number;
}

export const PROTOBUF = 'application/vnd.kubernetes.protobuf';
const WATCH_LIST = 'watch=1&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true';

export function listCases({ pods, nodes, namespaces }: Sizes): ListCase[] {
  const path = '/api/v1/pods';
  const share = (groups: number): number => Math.ceil(pods / groups);
  const as = (kind: string): string => `application/json;as=${kind};g=meta.k8s.io;v=v1`;
  const labelled = { path: `${path}?labelSelector=app%3Dapp-0`, items: share(APPS) };
  return [
    { name: 'pods of one node', path: `${path}?fieldSelector=spec.nodeName%3Dnode-0`, items: share(nodes) },
    { name: 'pods of one namespace', path: '/api/v1/namespaces/ns-0/pods', items: share(namespaces) },
    { name: 'pods with one label', ...labelled },
    { name: 'pods with one label, YAML', ...labelled, accept: 'application/yaml' },
    { name: 'pods by an unindexed field', path: `${path}?fieldSelector=status.phase%3DFailed`, items: 0 },
    { name: 'first 500 pods', path: `${path}?limit=500`, items: Math.min(pods, 500) },
    { name: 'nodes, protobuf', path: '/api/v1/nodes', accept: PROTOBUF, items: nodes },
    { name: 'namespaces, protobuf', path: '/api/v1/namespaces', accept: PROTOBUF, items: namespaces },
    { name: 'all pods, JSON', path, items: pods },
    { name: 'all pods at version 0, protobuf', path: `${path}?resourceVersion=0`, accept: PROTOBUF, items: pods },
    { name: 'all pods, watch-list, protobuf', path: `${path}?${WATCH_LIST}`, accept: PROTOBUF, items: pods },
    { name: 'all pods, Table', path, accept: as('Table'), items: pods },
    { name: 'all pods, metadata', path, accept: as('PartialObjectMetadataList'), items: pods },
  ];
}

/** Reads a list, or a watch up to the end of its initial events. Throws for a wrong item count. */
export async function readList(rig: Rig, { path, accept = 'application/json', items }: ListCase): Promise<ListResult> {
  const headers = { accept, authorization: `Bearer ${rig.adminToken}` };
  const workerData: ListJob = {
    request: { host: '127.0.0.1', port: await rig.portOf('worker-0'), path: `${rig.url}${path}`, headers },
    item: UID_PREFIX,
    end: path.includes(WATCH_LIST) ? 'k8s.io/initial-events-end' : undefined,
  };
  const reader = new Worker(`${import.meta.dirname}/list-reader.ts`, { workerData });
  const [result] = (await once(reader, 'message')) as [ListResult];
  if (result.items !== items) throw new Error(`${result.items} items instead of ${items}`);
  return result;
}
