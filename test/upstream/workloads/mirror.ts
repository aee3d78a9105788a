/** Follows the objects of a cluster with one watch per resource, and misses no change across a restart. */
import { request } from 'node:https';
import { createInterface } from 'node:readline';
import { URL } from 'node:url';
import { type Answer, Api, connectionOf, pause, type Tree } from '../../e2e/api.ts';

const COLLECTIONS = {
  deployment: 'apis/apps/v1/namespaces/*/deployments',
  replicaset: 'apis/apps/v1/namespaces/*/replicasets',
  controller: 'api/v1/namespaces/*/replicationcontrollers',
  statefulset: 'apis/apps/v1/namespaces/*/statefulsets',
  daemonset: 'apis/apps/v1/namespaces/*/daemonsets',
  job: 'apis/batch/v1/namespaces/*/jobs',
  budget: 'apis/policy/v1/namespaces/*/poddisruptionbudgets',
  service: 'api/v1/namespaces/*/services',
  slice: 'apis/discovery.k8s.io/v1/namespaces/*/endpointslices',
  revision: 'apis/apps/v1/namespaces/*/controllerrevisions',
  pod: 'api/v1/namespaces/*/pods',
  claim: 'api/v1/namespaces/*/persistentvolumeclaims',
  quota: 'api/v1/namespaces/*/resourcequotas',
  account: 'api/v1/namespaces/*/serviceaccounts',
  node: 'api/v1/nodes',
} as const;

export type Kind = keyof typeof COLLECTIONS;
export const KINDS = Object.keys(COLLECTIONS) as Kind[];

export const pathOf = (kind: Kind, namespace = ''): string =>
  `/${COLLECTIONS[kind].replace('namespaces/*/', namespace === '' ? '' : `namespaces/${namespace}/`)}`;

export const pathTo = (kind: Kind, { metadata }: Tree): string =>
  `${pathOf(kind, metadata.namespace)}/${metadata.name}`;

export async function succeeded(request: Promise<Answer>): Promise<Tree> {
  const { code, text, json } = await request;
  if (code >= 300) throw new Error(text);
  return json;
}

/** `before` is missing for a new object, and `after` for a deleted one. */
export type Listener = (kind: Kind, before: Tree, after: Tree) => void;

export class Mirror {
  readonly #kubeconfig: string;
  readonly #objects = new Map<string, Map<string, Tree>>();
  readonly #listeners = new Map<string, Listener[]>();
  /** Set when a watch could not be resumed. */
  failure: Error | undefined;

  constructor(kubeconfig: string) {
    this.#kubeconfig = kubeconfig;
  }

  /** Objects that exist already are left out until they change. */
  async start(): Promise<void> {
    const api = new Api(this.#kubeconfig);
    for (const kind of KINDS) {
      const { metadata } = await succeeded(api.get(`${pathOf(kind)}?limit=1`));
      void this.#follow(kind, metadata.resourceVersion);
    }
  }

  all(kind: Kind, namespace = ''): Tree[] {
    return [...(this.#objects.get(`${kind} ${namespace}`)?.values() ?? [])];
  }

  listen(namespace: string, listener: Listener): void {
    this.#listeners.set(namespace, [...(this.#listeners.get(namespace) ?? []), listener]);
  }

  async #follow(kind: Kind, start: string): Promise<void> {
    const { server, tls } = connectionOf(this.#kubeconfig);
    for (let version = start; this.failure === undefined; await pause(300)) {
      const url = new URL(`${pathOf(kind)}?watch=1&allowWatchBookmarks=true&resourceVersion=${version}`, server);
      await new Promise((resolve) => {
        const outgoing = request(url, { ...tls, agent: false }, (incoming) => {
          incoming.on('close', resolve);
          const lines = createInterface({ input: incoming }).on('error', resolve);
          lines.on('line', (line) => {
            const { type, object } = eventOf(line);
            if (type === 'ERROR' && object.code === 410) this.failure = new Error(`The ${kind} watch expired.`);
            if (type === undefined || type === 'ERROR') return;
            version = object.metadata.resourceVersion;
            if (type !== 'BOOKMARK') this.#apply(kind, object, type === 'DELETED');
          });
        });
        outgoing.on('error', resolve).end();
      });
    }
  }

  #apply(kind: Kind, object: Tree, isDeleted: boolean): void {
    const { namespace = '', name } = object.metadata;
    const objects = this.#objects.get(`${kind} ${namespace}`) ?? new Map<string, Tree>();
    this.#objects.set(`${kind} ${namespace}`, objects);
    const before = objects.get(name);
    if (isDeleted) objects.delete(name);
    else objects.set(name, object);
    for (const listener of this.#listeners.get(namespace) ?? [])
      listener(kind, before ?? (isDeleted ? object : undefined), objects.get(name));
  }
}

/** A server that is killed can leave half a line. */
function eventOf(line: string): Tree {
  try {
    return JSON.parse(line);
  } catch {
    return {};
  }
}
