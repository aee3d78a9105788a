/** The lists that the scale benchmark times. */
import type { Rig } from '../../edge/rig.ts';
import { APPS, type Sizes, UID_PREFIX } from './cluster.ts';

export interface ListCase {
  name: string;
  path: string;
  accept?: string;
  /** Generated objects that the response must hold. */
  items: number;
}

export const PROTOBUF = 'application/vnd.kubernetes.protobuf';
const WATCH_LIST = 'watch=1&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true';
const TIMEOUT_MS = 600_000;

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

/** Finds a text in a stream, also across chunks. */
export class TextSearch {
  readonly #text: Buffer;
  #tail = Buffer.alloc(0);

  constructor(text: string) {
    this.#text = Buffer.from(text);
  }

  /** The offsets in this chunk at which an occurrence ends. */
  next(chunk: Uint8Array): number[] {
    const { length } = this.#text;
    const data = Buffer.concat([this.#tail, chunk]);
    const ends: number[] = [];
    for (let at = data.indexOf(this.#text); at >= 0; at = data.indexOf(this.#text, at + length))
      ends.push(at + length - this.#tail.length);
    this.#tail = Buffer.from(data.subarray(1 - length));
    return ends;
  }
}

/** Reads a list, or a watch up to the end of its initial events, and returns its size. Throws for a wrong item count. */
export async function readList(rig: Rig, { path, accept = 'application/json', items }: ListCase): Promise<number> {
  const response = await rig.fetch(path, { headers: { accept }, signal: AbortSignal.timeout(TIMEOUT_MS) });
  if (!response.ok) throw new Error(`${response.status} ${await response.text()}`);
  const uids = new TextSearch(UID_PREFIX);
  const bookmark = path.includes(WATCH_LIST) ? new TextSearch('k8s.io/initial-events-end') : undefined;
  let [bytes, found] = [0, 0];
  for await (const chunk of response.body as ReadableStream<Uint8Array>) {
    const end = bookmark?.next(chunk)[0];
    bytes += end ?? chunk.length;
    found += uids.next(chunk.subarray(0, end)).length;
    if (end !== undefined) break;
  }
  if (found !== items) throw new Error(`${found} items instead of ${items}`);
  return bytes;
}
